# client: -b localhost:9092 -X security.protocol=SSL -X ssl.ca.location=secrets/ca.crt -X ssl.certificate.location=secrets/client.crt -X ssl.key.location=secrets/client.key
# refused: -b localhost:9092 -X security.protocol=SSL -X ssl.ca.location=secrets/ca.crt
# replicas: 2
x-common: &common
  CLUSTER_ID: c2x1aWNlLXRlc3QtMDAwMw
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka1:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: SSL:SSL,INSIDE:SSL,CONTROLLER:SSL
  KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
  KAFKA_DEFAULT_REPLICATION_FACTOR: 2
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 2
  KAFKA_SSL_CLIENT_AUTH: required
x-broker: &broker
  <<: *common
  KAFKA_PROCESS_ROLES: broker
  KAFKA_SSL_KEYSTORE_CREDENTIALS: password
  KAFKA_SSL_KEY_CREDENTIALS: password
  KAFKA_SSL_TRUSTSTORE_FILENAME: truststore.jks
  KAFKA_SSL_TRUSTSTORE_CREDENTIALS: password
services:
  kafka1:
    image: apache/kafka:3.9.0
    volumes: ["./secrets:/etc/kafka/secrets:ro"]
    environment:
      <<: *common
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093
      KAFKA_SSL_KEYSTORE_LOCATION: /etc/kafka/secrets/kafka1.jks
      KAFKA_SSL_KEYSTORE_PASSWORD: store-secret
      KAFKA_SSL_TRUSTSTORE_LOCATION: /etc/kafka/secrets/truststore.jks
      KAFKA_SSL_TRUSTSTORE_PASSWORD: store-secret
  kafka2:
    image: apache/kafka:3.9.0
    ports: ["9092:9092"]
    volumes: ["./secrets:/etc/kafka/secrets:ro"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka2:19092,SSL://localhost:9092
      KAFKA_SSL_KEYSTORE_FILENAME: kafka2.jks
  kafka3:
    image: apache/kafka:3.9.0
    ports: ["9094:9094"]
    volumes: ["./secrets:/etc/kafka/secrets:ro"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka3:19092,SSL://localhost:9094
      KAFKA_SSL_KEYSTORE_FILENAME: kafka3.jks
