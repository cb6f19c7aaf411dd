# An id from a command, an init script that edits the config, and an init container that relies on the tool to wait.
# client: -b localhost:9092
# topic: seeded 5
# topic: payments 3
services:
  kafka:
    image: bitnami/kafka:3.7
    ports: ["9092:9092"]
    volumes: ["./scripts/bitnami-init.sh:/docker-entrypoint-initdb.d/init.sh:ro"]
    entrypoint: [/bin/bash, -c, exec /entrypoint.sh /run.sh]
    healthcheck:
      test: /opt/bitnami/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server kafka:29092
    environment:
      KAFKA_NODE_ID_COMMAND: expr 3 + 4
      KAFKA_CFG_PROCESS_ROLES: broker,controller
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 7@kafka:9093
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CFG_LISTENERS: PLAINTEXT://:29092,HOST://:9092,CONTROLLER://:9093
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://kafka:29092,HOST://localhost:9092
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_CFG_MESSAGE_MAX_BYTES: 200000000
  init:
    image: bitnami/kafka:3.7
    command: kafka-topics.sh --bootstrap-server kafka:29092 --create --topic payments --partitions 3
