# Copies payments into a topic that takes only its own schema, and lands that by country.
version: 1
schemas:
  price:
    schema: '{"type": "record", "name": "Price", "fields": [{"name": "cents", "type": "long"}]}'
  payments-value:
    references: {Price: price}
    schema: |
      {"type": "record", "name": "Payment", "fields": [
        {"name": "id", "type": "string"}, {"name": "country", "type": "string"}, {"name": "price", "type": "Price"}]}
topics:
  incoming: {partitions: 1}
  payments:
    partitions: 1
    configs: {confluent.value.schema.validation: true}
agents:
  payments:
    channels:
      incoming: {type: topic, topic: incoming}
      valid: {type: topic, topic: payments}
    sinks:
      copy:
        type: kafka
        channel: incoming
        allowTopicOverride: false
        kafka: {bootstrap.servers: "this-node:9092", topic: payments}
      lake:
        type: hdfs
        channel: valid
        hdfs: {path: "file:///lake/country=%{body.country}", rollInterval: 300, rollSize: 0, rollCount: 0}
        serializer: parquet
        serializer.input: registry
