# Three brokers that know each other only through ZooKeeper.
# client: -b localhost:9091
# replicas: 3
x-shared: &shared
  KAFKA_ZOOKEEPER_CONNECT: 10.200.0.1:2181
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
services:
  kafka1:
    image: confluentinc/cp-kafka:7.5.0
    ports: ["9091:9091"]
    volumes: ["data1:/var/lib/kafka/data"]
    environment:
      <<: *shared
      KAFKA_BROKER_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka1:29092,HOST://localhost:9091
  kafka2:
    image: confluentinc/cp-kafka:7.5.0
    ports: ["9092:9092"]
    volumes: ["data2:/var/lib/kafka/data"]
    environment:
      <<: *shared
      KAFKA_BROKER_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka2:29092,HOST://localhost:9092
  kafka3:
    image: confluentinc/cp-kafka:7.5.0
    ports: ["9093:9093"]
    volumes: ["data3:/var/lib/kafka/data"]
    environment:
      <<: *shared
      KAFKA_BROKER_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka3:29092,HOST://localhost:9093
volumes:
  data1:
  data2:
  data3:
