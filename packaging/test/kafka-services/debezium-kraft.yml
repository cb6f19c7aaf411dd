# client: -b localhost:9092
# topic: changes 2
services:
  kafka:
    image: quay.io/debezium/kafka:3.0
    command: start
    ports: ["9092:9092"]
    volumes: ["data:/kafka/data"]
    healthcheck:
      test: /kafka/bin/kafka-topics.sh --bootstrap-server kafka:9092 --list
    environment:
      CLUSTER_ID: c2x1aWNlLXRlc3QtMDAwMQ
      NODE_ID: 4
      NODE_ROLE: combined
      KAFKA_CONTROLLER_QUORUM_VOTERS: 4@kafka:9093
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092
      CREATE_TOPICS: changes:2:1
volumes:
  data:
