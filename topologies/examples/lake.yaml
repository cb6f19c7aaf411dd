# yaml-language-server: $schema=sluice.schema.json
# A topic of JSON records into Parquet files on S3, each record exactly once. When the
# node that runs the agent is lost, another one continues. Credentials come from the
# usual AWS variables and files of each node.
#   sluice deploy lake.yaml
version: 1
topics:
  orders: {partitions: 6}
agents:
  lake:
    channels:
      orders: {type: topic, topic: orders}
    sinks:
      s3:
        type: hdfs
        channel: orders
        hdfs:
          path: s3a://lake/orders/day=%Y-%m-%d
          timeZone: UTC
          rollInterval: 600
          rollSize: 1000000000
          rollCount: 0
        serializer: parquet
        serializer.schema: |
          {"type": "record", "name": "Order", "fields": [
            {"name": "id", "type": "long"},
            {"name": "customer", "type": "string"},
            {"name": "total", "type": "double"}]}
