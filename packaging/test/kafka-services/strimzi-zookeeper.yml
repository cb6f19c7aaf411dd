# Overrides for the stock file of Kafka 3.
# client: -b localhost:9092
services:
  kafka:
    image: quay.io/strimzi/kafka:latest-kafka-3.5.0
    ports: ["9092:9092"]
    command: >-
      bin/kafka-server-start.sh config/server.properties --override broker.id=0 --override zookeeper.connect=zookeeper:2181
      --override listeners=PLAINTEXT://:9092 --override advertised.listeners=PLAINTEXT://localhost:9092
