#!/usr/bin/env bash
# Testcontainers' Kafka modules start the image through Podman's Docker API. The programs in the
# folder testcontainers, which docs/kafka/testcontainers.md quotes, run their arguments as a
# command, with the broker's address added. LANGUAGES selects some of them.
# shellcheck source=packaging/test/lib.sh
. "$(dirname "$0")/lib.sh"
languages=${LANGUAGES:-python java node go}
programs=$work/testcontainers
PATH=${SLUICE_PEERS:+$SLUICE_PEERS/packaging/node/bin:}$PATH # where tools.sh puts a newer Node.js

fetch_python() { python3 -m pip install --quiet --target site-packages testcontainers==4.15.0; }
run_python() { PYTHONPATH=site-packages python3 start_kafka.py "$@"; }
fetch_java() { mvn --quiet dependency:copy-dependencies -DoutputDirectory=jars; }
run_java() { java -cp 'jars/*' StartKafka.java "$@"; }
fetch_node() { npm install --silent --ignore-scripts --prefix . {@testcontainers/kafka,testcontainers}@12.2.0; }
run_node() { node start-kafka.mjs "$@"; }
fetch_go() { go build -C go -mod=mod -o start-kafka && go vet -C go; }
run_go() { go/start-kafka "$@"; }

# The libraries come first: with_images leaves the network.
if [ -z "${TEST_WORK:-}" ]; then
  need python3 java mvn node npm go curl
  node -e 'process.exit(parseInt(process.versions.node) < 22 ? 1 : 0)' || [[ $languages != *node* ]] || skip "needs Node.js 22"
  need_containers
  cp -r packaging/test/testcontainers "$programs"
  for language in $languages; do (cd "$programs" && "fetch_$language"); done
fi
with_images default

# Podman 4.3 lists a port that is only exposed among the bindings, and the Node.js module waits for those.
copy=$(buildah from --pull-never localhost/sluice)
buildah config --port - "$copy"
# The Docker API looks for short names at docker.io. The second tag has the form of a release's.
buildah commit --quiet --rm --format docker "$copy" docker.io/library/sluice:8.0.0
podman tag docker.io/library/sluice:8.0.{0,1.0}
export DOCKER_HOST=unix://$work/podman.sock
podman system service --time 0 "$DOCKER_HOST" 2>"$work/podman.log" & # it complains that systemd is absent
eventually curl --fail --unix-socket "$work/podman.sock" http://localhost/_ping
# Ryuk, which removes what a test leaves behind, is an image from a registry.
export TESTCONTAINERS_RYUK_DISABLED=true TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1 TESTCONTAINERS_CONNECTION_MODE=docker_host

cd "$programs"
for language in $languages; do
  step "$language"
  "run_$language" ./round-trip.sh "$sluice"
done
