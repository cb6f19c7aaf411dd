# A secured three-node cluster: SASL_SSL and ACLs for Kafka clients, HTTPS for the admin API,
# and mutual TLS between the nodes. It needs Docker Compose 2.26 or later.
#
#   export COMPOSE_FILE=docker-compose.secure.yml
#   docker compose up --build init    # once: writes the CA, the certificates and the admin user
#   docker compose cp init:/var/lib/sluice/secure/client.properties .
#   docker compose up --detach --wait
#   sluice topic list --command-config client.properties --bootstrap-server 127.0.0.1:9092
#
# Kafka clients on the host connect to 127.0.0.1:9092, 9093 or 9094; those in this Compose
# network to n1:9092. The admin API is on https://127.0.0.1:8484, 8485 and 8486.
# Each node sees only its own files of the volume "secrets". To renew the certificates:
#
#   docker compose run --rm init security renew /var/lib/sluice/secure

name: sluice-secure

x-container: &container
  build: .
  image: sluice
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  restart: unless-stopped
  stop_grace_period: 45s # longer than --drain
  environment:
    SLUICE_BOOTSTRAP_EXPECT: "3" # nodes that have lost their volumes create no second cluster
    SLUICE_KAFKA: inside=0.0.0.0:9092,outside=0.0.0.0:19092
    SLUICE_BROKER_CONFIGS: listener.security.protocol.map=INSIDE:SASL_SSL,OUTSIDE:SASL_SSL

services:
  init:
    <<: *container
    profiles: [init]
    network_mode: none
    command: [security, init, /var/lib/sluice/secure, n1=n1, n2=n2, n3=n3]
    volumes: ["secrets:/var/lib/sluice"]
    healthcheck: {disable: true}

  n1:
    <<: *node
    hostname: n1
    command:
      - serve
      - --settings=/etc/sluice/sluice.yaml
      - --data=/var/lib/sluice
      - --kafka-advertise=inside=n1:9092,outside=127.0.0.1:9092
    volumes:
      - n1:/var/lib/sluice
      - {type: volume, source: secrets, target: /etc/sluice, read_only: true, volume: {subpath: secure/n1}}
    ports:
      - "127.0.0.1:9092:19092"
      - "127.0.0.1:8484:8484"

  n2:
    <<: *node
    hostname: n2
    command:
      - serve
      - --settings=/etc/sluice/sluice.yaml
      - --data=/var/lib/sluice
      - --kafka-advertise=inside=n2:9092,outside=127.0.0.1:9093
    volumes:
      - n2:/var/lib/sluice
      - {type: volume, source: secrets, target: /etc/sluice, read_only: true, volume: {subpath: secure/n2}}
    ports:
      - "127.0.0.1:9093:19092"
      - "127.0.0.1:8485:8484"

  n3:
    <<: *node
    hostname: n3
    command:
      - serve
      - --settings=/etc/sluice/sluice.yaml
      - --data=/var/lib/sluice
      - --kafka-advertise=inside=n3:9092,outside=127.0.0.1:9094
    volumes:
      - n3:/var/lib/sluice
      - {type: volume, source: secrets, target: /etc/sluice, read_only: true, volume: {subpath: secure/n3}}
    ports:
      - "127.0.0.1:9094:19092"
      - "127.0.0.1:8486:8484"

volumes:
  secrets:
  n1:
  n2:
  n3:
