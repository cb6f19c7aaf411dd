# JSON logs in the Elastic Common Schema as a Parquet table, which gains columns as fields appear.
version: 1
agents:
  ecs:
    sources:
      log:
        type: taildir
        channels: [disk]
        filegroups: {shop: '/var/log/shop/.*\.json'}
    channels: {disk: {type: file}}
    sinks:
      table:
        type: hdfs
        channel: disk
        hdfs: {path: "file:///var/lake/ecs/day=%Y-%m-%d", timeZone: UTC, rollInterval: 300, rollSize: 0, rollCount: 0}
        timeField: "@timestamp"
        serializer: parquet
