# client: -b localhost:9092 -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=bob -X sasl.password=bob-secret
# refused: -b localhost:9092 -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=user -X sasl.password=bitnami
# replicas: 3
x-common: &common
  KAFKA_KRAFT_CLUSTER_ID: c2x1aWNlLXRlc3QtMDAwOA
  KAFKA_CFG_PROCESS_ROLES: controller,broker
  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka0:9093,1@kafka1:9093,2@kafka2:9093
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CFG_LISTENERS: INTERNAL://:19092,CLIENT://:9092,CONTROLLER://:9093
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
  KAFKA_CFG_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
  KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL: PLAIN
  KAFKA_CFG_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_CONTROLLER_USER: controller
  KAFKA_CONTROLLER_PASSWORD: controller-secret
  KAFKA_INTER_BROKER_USER: broker
  KAFKA_INTER_BROKER_PASSWORD: broker-secret
  KAFKA_CLIENT_USERS: alice,bob
  KAFKA_CLIENT_PASSWORDS: alice-secret,bob-secret
services:
  kafka0:
    image: bitnami/kafka:3.9
    ports: ["9092:9092"]
    volumes: ["data0:/bitnami/kafka"]
    environment:
      <<: *common
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://kafka0:19092,CLIENT://localhost:9092
  kafka1:
    image: bitnami/kafka:3.9
    ports: ["9094:9092"]
    volumes: ["data1:/bitnami/kafka"]
    environment:
      <<: *common
      KAFKA_CFG_NODE_ID: 1
      KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://kafka1:19092,CLIENT://localhost:9094
  kafka2:
    image: bitnami/kafka:3.9
    ports: ["9096:9092"]
    volumes: ["data2:/bitnami/kafka"]
    environment:
      <<: *common
      KAFKA_CFG_NODE_ID: 2
      KAFKA_CFG_ADVERTISED_LISTENERS: INTERNAL://kafka2:19092,CLIENT://localhost:9096
volumes:
  data0:
  data1:
  data2:
