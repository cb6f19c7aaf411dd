# A three-node cluster.
#
#   docker compose up --build --detach --wait
#   docker compose exec n1 /sluice cluster info --server /var/lib/sluice
#
# podman-compose works too, without --wait.
#
# Kafka clients on the host connect to 127.0.0.1:9092, 9093 or 9094; those in this
# Compose network to n1:9092. The HTTP API is on 127.0.0.1:8484, 8485 and 8486.
# Ports are published on loopback only. Inside the network the nodes listen on all
# interfaces without authentication, which needs --insecure-public.
#
# Everything between the nodes travels over NATS, on port 6222.
# To use an external NATS server:
#
#   SLUICE_CLUSTER= SLUICE_ROUTES= SLUICE_NATS_URL=nats://nats:4222 docker compose --profile nats up --build

name: sluice

x-node: &node
  build: .
  image: sluice
  restart: unless-stopped
  stop_grace_period: 45s # longer than --drain
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    SLUICE_BOOTSTRAP_EXPECT: "3" # nodes that have lost their volumes create no second cluster
    SLUICE_CLUSTER: ${SLUICE_CLUSTER-0.0.0.0:6222}
    SLUICE_CLUSTER_DIRECT: ${SLUICE_CLUSTER_DIRECT-}
    SLUICE_ROUTES: ${SLUICE_ROUTES-nats://n1:6222,nats://n2:6222,nats://n3:6222}
    SLUICE_NATS_URL: ${SLUICE_NATS_URL-}

services:
  n1:
    <<: *node
    hostname: n1
    command:
      - serve
      - --node=n1
      - --data=/var/lib/sluice
      - --bootstrap=n1,n2,n3
      - --kafka=inside=0.0.0.0:9092,outside=0.0.0.0:19092
      - --kafka-advertise=inside=n1:9092,outside=127.0.0.1:9092
      - --http=0.0.0.0:8484
      - --insecure-public
    volumes: ["n1:/var/lib/sluice"]
    ports:
      - "127.0.0.1:9092:19092"
      - "127.0.0.1:8484:8484"

  n2:
    <<: *node
    hostname: n2
    command:
      - serve
      - --node=n2
      - --data=/var/lib/sluice
      - --bootstrap=n1,n2,n3
      - --kafka=inside=0.0.0.0:9092,outside=0.0.0.0:19092
      - --kafka-advertise=inside=n2:9092,outside=127.0.0.1:9093
      - --http=0.0.0.0:8484
      - --insecure-public
    volumes: ["n2:/var/lib/sluice"]
    ports:
      - "127.0.0.1:9093:19092"
      - "127.0.0.1:8485:8484"

  n3:
    <<: *node
    hostname: n3
    command:
      - serve
      - --node=n3
      - --data=/var/lib/sluice
      - --bootstrap=n1,n2,n3
      - --kafka=inside=0.0.0.0:9092,outside=0.0.0.0:19092
      - --kafka-advertise=inside=n3:9092,outside=127.0.0.1:9094
      - --http=0.0.0.0:8484
      - --insecure-public
    volumes: ["n3:/var/lib/sluice"]
    ports:
      - "127.0.0.1:9094:19092"
      - "127.0.0.1:8486:8484"

  nats:
    image: nats:2
    profiles: [nats]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

volumes:
  n1:
  n2:
  n3:
