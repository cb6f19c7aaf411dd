# nginx's access log as a Parquet table with typed columns, each line exactly once.
version: 1
agents:
  nginx:
    sources:
      log:
        type: taildir
        channels: [disk]
        filegroups: {access: '/var/log/nginx/access\.log'}
        interceptors: {fields: {type: parse, format: nginx}}
    channels: {disk: {type: file}}
    sinks:
      table:
        type: hdfs
        channel: disk
        hdfs: {path: "file:///var/lake/nginx/day=%Y-%m-%d", timeZone: UTC, rollInterval: 300, rollSize: 0, rollCount: 0}
        serializer: parquet
