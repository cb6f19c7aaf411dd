# client: -b localhost:9092
# replicas: 3
x-common: &common
  CLUSTER_ID: c2x1aWNlLXRlc3QtMDAwNg
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka1:29093,2@kafka2:29093,3@kafka3:29093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
services:
  kafka1:
    image: confluentinc/cp-kafka:7.9.0
    hostname: kafka1
    ports: ["9092:9092"]
    volumes: ["data1:/var/lib/kafka/data"]
    environment:
      <<: *common
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: PLAINTEXT://kafka1:29092,CONTROLLER://kafka1:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka1:29092,PLAINTEXT_HOST://localhost:9092
  kafka2:
    image: confluentinc/cp-kafka:7.9.0
    hostname: kafka2
    ports: ["9094:9092"]
    volumes: ["data2:/var/lib/kafka/data"]
    environment:
      <<: *common
      KAFKA_NODE_ID: 2
      KAFKA_LISTENERS: PLAINTEXT://kafka2:29092,CONTROLLER://kafka2:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka2:29092,PLAINTEXT_HOST://localhost:9094
  kafka3:
    image: confluentinc/cp-kafka:7.9.0
    hostname: kafka3
    ports: ["9096:9092"]
    volumes: ["data3:/var/lib/kafka/data"]
    environment:
      <<: *common
      KAFKA_NODE_ID: 3
      KAFKA_LISTENERS: PLAINTEXT://kafka3:29092,CONTROLLER://kafka3:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka3:29092,PLAINTEXT_HOST://localhost:9096
volumes:
  data1:
  data2:
  data3:
