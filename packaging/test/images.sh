#!/usr/bin/env bash
# Builds both images from SLUICE_BINARY, and runs them as users and Testcontainers do.
# shellcheck source=packaging/test/lib.sh
. "$(dirname "$0")/lib.sh"
with_images default jre

# start FLAG... IMAGE COMMAND...: replaces the container "node".
start() {
  podman rm --force --ignore --time 45 node
  podman run --detach --name node --publish 9092:9092 "$@"
}
healthy() { eventually podman healthcheck run node; }
prints_nothing() {
  local output
  output=$("$@")
  [ -z "$output" ] || fail "$*: printed $output, want nothing"
}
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
  for tool in kafka-topics {,/opt/kafka/bin/,/opt/bitnami/kafka/bin/,/kafka/bin/,bin/,./opt/kafka/bin/}kafka-topics.sh; do
    says '^orders$' podman exec node "$tool" --bootstrap-server localhost:9092 --list
  done
  start --volume "${image/:/-}:/var/lib/sluice" "$image"
  healthy
  says '^hello$' "$sluice" topic consume orders --group other --exit

  step "$image is not healthy while only its socket answers"
  start "$image" serve
  eventually podman exec node /sluice health --server /var/lib/sluice
  ! podman healthcheck run node || fail "a node on loopback is called healthy"

  step "$image can keep data where Kafka's images do, as any user"
  for dir in /var/lib/kafka/data /tmp/kraft-combined-logs /bitnami/kafka /kafka/data; do
    start --user 1001 --volume "$dir" "$image" serve --container --data "$dir"
    healthy
  done
  start --user 1000:1000 --volume /var/lib/kafka/data --env KAFKA_BROKER_ID=1 "$image"
  serves orders
  prints_nothing podman exec node find /var/lib/kafka/data -mindepth 1 -maxdepth 1 ! -empty -perm /o+rwx

  step "$image runs programs, and sluice's commands before them"
  says 'GNU coreutils' podman run --rm "$image" tail --version
  says '^ *sluice test' podman run --rm "$image" test --help
  says '^ *sluice top' podman run --rm "$image" top --help
  says orders podman run --rm --network container:node "$image" topic list
done

step "only the variant has Java"
says 'version "[0-9]+' podman run --rm sluice:jre java -version
podman run --rm sluice sh -c '! command -v java'
says '^/ /$' podman run --rm sluice sh -c 'echo ~ ~+' # Flume's channels are below the home folder
says '^/home/sluice /home/sluice$' podman run --rm sluice:jre sh -c 'echo ~ ~+'
prints_nothing podman run --rm sluice find /usr -type f -perm /6000

step "without variables, the node is process 1, prints Kafka's ready line and passes the usual health checks"
start sluice
eventually says 'Kafka Server started' podman logs node
for check in 'nc -z localhost 9092' 'timeout 5 bash -c "</dev/tcp/localhost/9092"' '[[ -d /kafka ]]' \
  'curl -fs localhost:8484/metrics' 'wget -qO- http://127.0.0.1:8484/metrics' \
  'netstat -ltn | awk /:9092/ | sed 1q | grep LISTEN' 'ps -o args= -p 1 | grep "^/sluice serve"'; do
  podman exec node sh -c "$check" >/dev/null
done

step "Debezium's commands"
debezium() { podman run --rm --network container:node --env KAFKA_BROKER=localhost:9092 sluice "$@"; }
debezium create-topic -p 2 changes
says '^changes$' debezium list-topics
echo row | "$sluice" topic produce changes
says '^null.row$' debezium watch-topic -a -k changes --max-messages 1

step "a start step that fails is named"
# exits CODE REGEXP ARGUMENT...: podman run ends with that code, and prints a match.
exits() {
  local code=0
  timeout 60 podman run --rm "${@:3}" >"$work/output" 2>&1 || code=$?
  says "$2" cat "$work/output"
  [ $code = "$1" ] || fail "podman run ${*:3}: exit code $code, want $1"
}
echo false >"$work/broken.sh"
exits 78 'broken.sh failed' --volume "$work/broken.sh:/docker-entrypoint-initdb.d/broken.sh" sluice
exits 78 'HOSTNAME_COMMAND: the command failed' --env HOSTNAME_COMMAND=no-such-program sluice
exits 78 'PORT_COMMAND: the command failed' --env PORT_COMMAND=true --env 'KAFKA_LISTENERS=PLAINTEXT://:_{PORT_COMMAND}' sluice
exits 78 'CUSTOM_INIT_SCRIPT failed' --env 'CUSTOM_INIT_SCRIPT=false; true' sluice
exits 2 'password=PASSWORD' sluice kafka-storage format --add-scram 'SCRAM-SHA-256=[name=alice]'
exits 2 'unknown command "topik"' sluice topik
exits 0 'warning: kafka-storage: --feature has no effect' sluice kafka-storage format --feature share.version=1
exits 127 'kafka-features.sh is not in this image; .*apache/kafka' sluice /opt/kafka/bin/kafka-features.sh describe
exits 127 'kafka-log-dirs is not in this image' sluice kafka-log-dirs --describe

step "SIGTERM ends a start step"
echo 'sleep 600' >"$work/slow.sh"
start --volume "$work/slow.sh:/docker-entrypoint-initdb.d/slow.sh" sluice
eventually says 'running .*slow.sh' podman logs node
podman stop node
says '^143$' podman wait node

step "a topic that cannot be created fails the health check, and holds up no other"
start --read-only --read-only-tmpfs=false --env 'KAFKA_CREATE_TOPICS=wide:1:3,bad:x,,good:1:1:compact' sluice
eventually says 'cleanup.policy=compact' "$sluice" kafka-topics --bootstrap-server localhost:9092 --describe --topic good
says "cannot create 'wide:1:3'" podman logs node
says "cannot create 'bad:x'.*NAME:PARTITIONS" podman logs node
! podman healthcheck run node || fail "a node without its topics is called healthy"
"$sluice" topic create wide
"$sluice" topic create bad
healthy

step "the node stops with 0, and is healthy after a restart"
podman stop --time 45 node
says '^0$' podman wait node
podman start node
healthy

step "a tool that is the command finds files in /home/appuser"
echo client.id=init >"$work/client.properties"
says '^good$' podman run --rm --network container:node --volume "$work/client.properties:/home/appuser/client.properties" \
  sluice kafka-topics --bootstrap-server localhost:9092 --command-config client.properties --list

# The variables and scripts of Testcontainers' Kafka modules, in outline. testcontainers.sh runs the modules.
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
  start "${kafka[@]}" sluice sh -ec "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://\$(hostname):9093; $script"
  eventually says 'Transitioning from RECOVERY to RUNNING' podman logs node
  serves orders
done
