# yaml-language-server: $schema=sluice.schema.json
# A topic into files, each record exactly once. When the node that runs the agent is
# lost, another one continues.
#   sluice deploy lake.yaml
version: 1
topics:
  orders: {partitions: 6}
agents:
  lake:
    channels:
      orders: {type: topic, topic: orders}
    sinks:
      files:
        type: hdfs
        channel: orders
        hdfs:
          path: file:///mnt/disk1/sluice/orders/day=%Y-%m-%d
          timeZone: UTC
          fileType: DataStream
          rollInterval: 600
          rollSize: 1000000000
          rollCount: 0
