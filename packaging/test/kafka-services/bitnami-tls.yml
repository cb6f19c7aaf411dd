# client: -b localhost:9092 -X security.protocol=SSL -X ssl.ca.location=secrets/ca.crt -X ssl.certificate.location=secrets/client.crt -X ssl.key.location=secrets/client.key
# refused: -b localhost:9092 -X security.protocol=SSL -X ssl.ca.location=secrets/ca.crt
services:
  kafka1:
    image: bitnami/kafka:3.9
    ports: ["9092:9092"]
    volumes:
      - data:/bitnami/kafka
      - ./secrets/kafka1.crt:/opt/bitnami/kafka/config/certs/kafka.keystore.pem:ro
      - ./secrets/kafka1.key:/opt/bitnami/kafka/config/certs/kafka.keystore.key:ro
      - ./secrets/ca.crt:/opt/bitnami/kafka/config/certs/kafka.truststore.pem:ro
    environment:
      - KAFKA_CFG_NODE_ID=0
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka1:9093
      - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CFG_LISTENERS=SSL://:9092,CONTROLLER://:9093
      - KAFKA_CFG_ADVERTISED_LISTENERS=SSL://localhost:9092
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=SSL:SSL,CONTROLLER:PLAINTEXT
      - KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SSL
      - KAFKA_TLS_TYPE=PEM
volumes:
  data:
