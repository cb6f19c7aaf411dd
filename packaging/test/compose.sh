#!/usr/bin/env bash
# Runs both Compose files with the image built from SLUICE_BINARY, and kills a node
# under sluice verify.
# shellcheck source=packaging/test/lib.sh
. "$(dirname "$0")/lib.sh"
need podman-compose
with_images default

compose() { podman-compose --in-pod false --file "$file" "$@"; }

# survives PROJECT: the cluster comes up, and loses nothing when its first node is killed.
survives() {
  local node verify servers=127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094
  compose up --detach --no-build
  for node in n1 n2 n3; do eventually podman healthcheck run "$1_${node}_1"; done
  "$sluice" verify --topic verify --replicas 3 --seconds 600 --bootstrap-server $servers >"$work/verdict" &
  verify=$!
  # written: how many records the cluster holds.
  written() { "$sluice" kafka-get-offsets --topic verify --bootstrap-server 127.0.0.1:9093 | awk -F: '{ sum += $3 } END { print sum + 0 }'; }
  reached() { [ "$(written)" -ge "$1" ]; }
  eventually reached 2000
  podman kill "$1_n1_1"
  eventually written
  eventually reached $(($(written) + 3000))
  podman start "$1_n1_1"
  podman exec "$1_n2_1" /sluice cluster health --server /var/lib/sluice --wait 120s
  eventually podman healthcheck run "$1_n1_1"
  kill -INT $verify # stops writing, and verifies
  wait $verify || fail "sluice verify exited with $?: $(cat "$work/verdict")"
  cat "$work/verdict"
  compose down --volumes --timeout 0
}

step docker-compose.yml
file=docker-compose.yml
survives sluice

step docker-compose.secure.yml
file=docker-compose.secure.yml
compose --profile init up --no-build init
secure=$(podman volume inspect --format '{{.Mountpoint}}' sluice-secure_secrets)/secure
podman cp sluice-secure_init_1:/var/lib/sluice/secure/client.properties "$work/"
podman rm sluice-secure_init_1
# Podman before 5 cannot mount a part of a volume.
sed -E "s|\{type: volume, source: secrets, .*subpath: secure/(n[0-9])\}\}|$secure/\1:/etc/sluice:ro|" $file >"$work/$file"
file=$work/$file
SLUICE_COMMAND_CONFIG=$work/client.properties survives sluice-secure
