# client: -b localhost:19092
# topic: orders 2
# topic: prices 3
services:
  kafka:
    image: wurstmeister/kafka:2.13-2.8.1
    command: [start-kafka.sh]
    ports: ["19092:9092"]
    volumes: ["data:/kafka"]
    healthcheck:
      test: netstat -ltn | grep -q :9092
    environment:
      HOSTNAME_COMMAND: echo localhost
      PORT_COMMAND: expr 10000 + 9092
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_LISTENERS: PLAINTEXT://:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://_{HOSTNAME_COMMAND}:_{PORT_COMMAND}
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_CREATE_TOPICS: "orders:2:1, prices:3:1:compact"
volumes:
  data:
