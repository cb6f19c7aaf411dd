# Kafka's own scripts and stock file, by relative paths.
# client: -b localhost:19092
services:
  kafka:
    image: quay.io/strimzi/kafka:latest-kafka-4.1.0
    ports: ["19092:9092"]
    volumes: ["data:/tmp/kraft-combined-logs"]
    command:
      - sh
      - -ec
      - |
        id=$$(bin/kafka-storage.sh random-uuid)
        bin/kafka-storage.sh format --ignore-formatted --standalone -t $$id -c config/server.properties
        exec bin/kafka-server-start.sh config/server.properties --override advertised.listeners=PLAINTEXT://localhost:19092
volumes:
  data:
