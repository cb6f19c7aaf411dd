# client: -b localhost:9092 -X security.protocol=SASL_SSL -X ssl.ca.location=secrets/ca.crt -X sasl.mechanism=PLAIN -X sasl.username=app -X sasl.password=app-secret
# refused: -b localhost:9092 -X security.protocol=SASL_SSL -X ssl.ca.location=secrets/ca.crt -X sasl.mechanism=PLAIN -X sasl.username=admin -X sasl.password=admin-secret
services:
  kafka1:
    image: confluentinc/cp-kafka:7.9.0
    ports: ["9092:9092"]
    volumes: ["./secrets:/etc/kafka/secrets:ro", "data:/var/lib/kafka/data"]
    environment:
      - CLUSTER_ID=c2x1aWNlLXRlc3QtMDAwNQ
      - KAFKA_NODE_ID=1
      - KAFKA_PROCESS_ROLES=broker,controller
      - KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka1:29093
      - KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_LISTENERS=INSIDE://0.0.0.0:29092,SASL_SSL://0.0.0.0:9092,CONTROLLER://0.0.0.0:29093
      - KAFKA_ADVERTISED_LISTENERS=INSIDE://kafka1:29092,SASL_SSL://localhost:9092
      - KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=INSIDE:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
      - KAFKA_INTER_BROKER_LISTENER_NAME=INSIDE
      - KAFKA_SASL_ENABLED_MECHANISMS=PLAIN
      - KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
      - KAFKA_LISTENER_NAME_SASL__SSL_PLAIN_SASL_JAAS_CONFIG=org.apache.kafka.common.security.plain.PlainLoginModule required user_app="app-secret";
      - KAFKA_OPTS=-Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf
      - KAFKA_SSL_KEYSTORE_FILENAME=kafka1.jks
      - KAFKA_SSL_KEYSTORE_CREDENTIALS=password
      - KAFKA_SSL_KEY_CREDENTIALS=password
      - KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1
volumes:
  data:
