#!/usr/bin/env bash
# Runs the Compose files in kafka-services/, which are written for Kafka's images, with nothing
# changed but `image:`. SERVICES is a pattern for their names. Each service kafka* must become
# healthy, and a service init, which starts first, must exit with 0. ZooKeeper services are not
# started: that would take a registry. Debian's ZooKeeper runs at 10.200.0.1 for the files that
# need one. A file's comments say what to expect:
#
#   # client: OPTIONS    kcat produces and consumes; if the file has volumes, also after down and up
#   # refused: OPTIONS   kcat cannot produce
#   # replicas: N        so many brokers hold the record
#   # topic: NAME N      the file itself creates this topic, with N partitions
# shellcheck source=packaging/test/lib.sh
. "$(dirname "$0")/lib.sh"
need podman-compose kcat keytool openssl java
zookeeper_jar=/usr/share/java/zookeeper.jar
need_zookeeper() { [ -f $zookeeper_jar ] || skip "needs the package libzookeeper-java"; }
need_zookeeper
with_images default
services=$PWD/packaging/test/kafka-services
mkdir "$work/secrets"
cd "$work/secrets"

step "each node gets a certificate for its own name, and for the clients' localhost"
certificate() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj "/CN=$1" -keyout "$1.key" -out "$1.crt" "${@:2}"; }
certificate ca
for name in kafka1 kafka2 kafka3 client; do
  certificate $name -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext "subjectAltName=DNS:$name,DNS:localhost"
  openssl pkcs12 -export -inkey $name.key -in $name.crt -passout pass:store-secret -out $name.jks # Java reads PKCS12 as JKS too
done
keytool -importcert -noprompt -file ca.crt -storetype JKS -keystore truststore.jks -storepass store-secret
echo store-secret >password
echo 'KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required
  username="admin" password="admin-secret" user_admin="admin-secret" user_guest="guest-secret"; };' >jaas.conf
chmod 644 ./*
cd "$work"
cp -r "$services/scripts" .

ip address add 10.200.0.1/32 dev lo
java -XX:TieredStopAtLevel=1 -Dzookeeper.admin.enableServer=false -cp $zookeeper_jar \
  org.apache.zookeeper.server.ZooKeeperServerMain 2181 zookeeper >zookeeper.log 2>&1 &
eventually bash -c '</dev/tcp/10.200.0.1/2181'

compose() { podman-compose --in-pod false --project-name "$name" --file "$name.yml" "$@" >/dev/null; }
expected() { sed -n "s/^# $1: //p" "$name.yml"; }
consumes() { says "^$name\$" timeout 60 kcat "${client[@]}" -G "$1" -X auto.offset.reset=earliest -c 1 orders; }

up() {
  local container init
  init=$(sed -n 's/^  \(init\):$/\1/p' "$name.yml")
  [ -z "$init" ] || compose up --detach init
  # shellcheck disable=SC2046 # a word for each service
  compose up --detach $(sed -n 's/^  \(kafka[0-9]*\):$/\1/p' "$name.yml")
  for container in $(podman ps --all --quiet --filter "name=^${name}_kafka"); do
    eventually says 'Transitioning from RECOVERY to RUNNING' podman logs "$container"
    eventually podman healthcheck run "$container"
  done
  [ -z "$init" ] || says '^0$' timeout 120 podman wait "${name}_init_1"
}

for file in "$services"/${SERVICES:-*}.yml; do
  name=$(basename "$file" .yml)
  step "$name"
  sed -E 's#image: .*/(cp-)?kafka:.*#image: localhost/sluice:latest#' "$file" >"$name.yml"
  read -ra client <<<"$(expected client)"
  read -ra refused <<<"$(expected refused)"
  replicas=$(expected replicas)
  up
  while read -r topic partitions; do
    eventually says "topic \"$topic\" with $partitions partitions" kcat "${client[@]}" -L
  done < <(expected topic)
  echo "$name" | kcat "${client[@]}" -P -t orders -X message.timeout.ms=60000
  consumes first
  eventually says "isrs: [0-9]+(,[0-9]+){$((${replicas:-1} - 1))}\$" kcat "${client[@]}" -L -t orders
  id=$(sed -nE 's/.*CLUSTER_ID(: |=)//p' "$name.yml")
  says "ClusterId: $id" kcat "${client[@]}" -L -X debug=metadata
  if [ ${#refused[@]} -gt 0 ] && echo stranger | kcat "${refused[@]}" -P -t orders -X message.timeout.ms=3000; then
    fail "a client that must be refused has produced"
  fi
  if grep -q '^volumes:' "$name.yml"; then
    compose down
    up
    consumes second
  fi
  compose down --volumes
done
