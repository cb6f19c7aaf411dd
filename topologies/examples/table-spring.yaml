version: 1 # The logs of Spring Boot pods as a Parquet table. A stack trace stays in its message.
agents:
  spring:
    sources:
      pods:
        type: taildir
        channels: [disk]
        filegroups: {shop: '/var/log/pods/shop_*/*/[0-9]+\.log(\.[0-9-]+)?'}
        format: container
        multiline.preset: java
        interceptors: {fields: {type: parse, format: spring}}
    channels: {disk: {type: file}}
    sinks:
      table:
        type: hdfs
        channel: disk
        hdfs: {path: "file:///var/lake/spring/day=%Y-%m-%d", timeZone: UTC, rollInterval: 300, rollSize: 0, rollCount: 0}
        serializer: parquet
        serializer.headerColumns: [pod, stream]
