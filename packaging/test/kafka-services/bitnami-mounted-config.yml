# A file is mounted in one of Bitnami's config folders, and named in the other.
# client: -b localhost:9092 -X security.protocol=SSL -X ssl.ca.location=secrets/ca.crt
services:
  kafka:
    image: bitnami/kafka:3.9
    user: "1001"
    ports: ["9092:9092"]
    volumes: ["./secrets/kafka1.jks:/bitnami/kafka/config/certs/kafka.keystore.jks:ro"]
    environment:
      KAFKA_CFG_LISTENERS: SSL://:9092,PLAINTEXT://:9094
      KAFKA_CFG_ADVERTISED_LISTENERS: SSL://localhost:9092,PLAINTEXT://kafka:9094
      KAFKA_CFG_SSL_KEYSTORE_LOCATION: /opt/bitnami/kafka/config/certs/kafka.keystore.jks
      KAFKA_CFG_SSL_KEYSTORE_PASSWORD: store-secret
      KAFKA_TLS_CLIENT_AUTH: none
