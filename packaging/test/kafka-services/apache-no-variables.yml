# Kafka's defaults, and a health check by a relative path.
# client: -b localhost:9092
services:
  kafka:
    image: apache/kafka:4.0.0
    ports: ["9092:9092"]
    healthcheck:
      test: ./opt/kafka/bin/kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status
