#!/usr/bin/env bash
# Builds both images from SLUICE_BINARY, and runs them as users and Testcontainers do.
# shellcheck source=packaging/test/lib.sh
. "$(dirname "$0")/lib.sh"
need debootstrap
with_images default jre

# start FLAG... IMAGE COMMAND...: replaces the container "node".
start() {
  podman rm --force --ignore --time 45 node
  podman run --detach --name node --publish 9092:9092 "$@"
}
healthy() { eventually podman healthcheck run node; }
serves() {
  healthy
  "$sluice" topic create "$1"
  echo hello | "$sluice" topic produce "$1"
  says '^hello$' "$sluice" topic consume "$1" --group g --exit
}

for image in sluice sluice:jre; do
  step "$image serves a client on the host, and keeps its volume"
  start --volume "${image/:/-}:/var/lib/sluice" --read-only --cap-drop ALL "$image"
  serves orders
  says '^(65532|sluice) *$' podman top node user
  for tool in kafka-topics kafka-topics.sh /opt/kafka/bin/kafka-topics.sh /opt/bitnami/kafka/bin/kafka-topics.sh; do
    says '^orders$' podman exec node $tool --bootstrap-server localhost:9092 --list
  done
  start --volume "${image/:/-}:/var/lib/sluice" "$image"
  healthy
  says '^hello$' "$sluice" topic consume orders --group other --exit

  step "$image is not healthy while only its socket answers"
  start "$image" serve
  eventually podman exec node /sluice health --server /var/lib/sluice
  ! podman healthcheck run node || fail "a node on loopback is called healthy"

  step "$image can keep data where Kafka's images do, as any user"
  for dir in /var/lib/kafka/data /tmp/kraft-combined-logs /bitnami/kafka; do
    start --user 1001 --volume "$dir" "$image" serve --container --data "$dir"
    healthy
  done
done

step "the variant runs programs, and sluice's commands before them"
says 'version "[0-9]+' podman run --rm sluice:jre java -version
says 'GNU coreutils' podman run --rm sluice:jre tail --version
says '^ *sluice test' podman run --rm sluice:jre test --help

# The variables and scripts of Testcontainers' Kafka modules, in outline.
kafka=(--env CLUSTER_ID=4L6g3nShT-eMCtK--X86sw --env KAFKA_NODE_ID=1 --env 'KAFKA_PROCESS_ROLES=broker,controller'
  --env 'KAFKA_LISTENERS=PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094' --env KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094
  --env 'KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT'
  --env KAFKA_INTER_BROKER_LISTENER_NAME=BROKER --env KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER)
confluent=/etc/confluent/docker
for script in /etc/kafka/docker/run "echo '' >$confluent/ensure; $confluent/run" \
  ". $confluent/bash-config; sed -i /ZOOKEEPER/d $confluent/configure
  echo 'kafka-storage format -t \$(kafka-storage random-uuid)' >>$confluent/configure; $confluent/configure; $confluent/launch" \
  '/opt/bitnami/scripts/kafka/setup.sh; /opt/bitnami/scripts/kafka/entrypoint.sh /opt/bitnami/scripts/kafka/run.sh'; do
  step "started by ${script##* }"
  podman rm --force --time 0 node # the shell passes no signal on
  start "${kafka[@]}" sluice:jre sh -ec "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://\$(hostname):9093; $script"
  eventually says 'Transitioning from RECOVERY to RUNNING' podman logs node
  serves orders
done
