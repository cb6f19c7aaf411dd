# A shell health check, variables for Confluent's plugins, and an init script named by a relative path.
# client: -b localhost:9092
# topic: payments 2
services:
  kafka:
    image: confluentinc/cp-kafka:7.5.0
    user: appuser
    ports: ["9092:9092"]
    healthcheck:
      test: nc -z localhost 9092 || exit 1
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:29092,HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_METRIC_REPORTERS: io.confluent.metrics.reporter.ConfluentMetricsReporter
  init:
    image: confluentinc/cp-kafka:7.5.0
    volumes: ["./scripts/create-topics.sh:/home/appuser/create-topics.sh:ro"]
    command: ./create-topics.sh
    environment:
      KAFKA_BROKER_ID: ignored
