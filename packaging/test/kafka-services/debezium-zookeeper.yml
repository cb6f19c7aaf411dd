# The broker advertises its container's address, which another container reaches.
# client: -b localhost:9092
# topic: changes 3
services:
  kafka:
    image: quay.io/debezium/kafka:2.7
    ports: ["9092:9092"]
    environment:
      ZOOKEEPER_CONNECT: zookeeper:2181
  init:
    image: quay.io/debezium/kafka:2.7
    command: create-topic -p 3 changes
    environment:
      KAFKA_BROKER: kafka:9092
