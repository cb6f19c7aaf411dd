# The command edits the start scripts, to format with SCRAM users.
# client: -b localhost:9092 -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=alice -X sasl.password=second=secret
# refused: -b localhost:9092 -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=alice -X sasl.password=first-secret
services:
  kafka:
    image: confluentinc/cp-kafka:7.5.0
    ports: ["9092:9092"]
    volumes: ["data:/var/lib/kafka/data"]
    command:
      - sh
      - -ec
      - |
        sed -i /zk-ready/d /etc/confluent/docker/ensure
        cat >>/etc/confluent/docker/ensure <<'END'
        kafka-storage format --ignore-formatted -t c2x1aWNlLXRlc3QtMDAwMQ -c /etc/kafka/kafka.properties \
          -S 'SCRAM-SHA-256=[name=alice,password=first-secret]' --add-scram 'SCRAM-SHA-512=[name=alice,password="second=secret"]'
        END
        exec /etc/confluent/docker/run
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: CLIENT://:9092,CONTROLLER://localhost:9093
      KAFKA_ADVERTISED_LISTENERS: CLIENT://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: CLIENT
      KAFKA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-512
      KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL: SCRAM-SHA-512
      KAFKA_LISTENER_NAME_CLIENT_SCRAM-SHA-512_SASL_JAAS_CONFIG: >-
        org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="second=secret";
volumes:
  data:
