# shellcheck shell=bash disable=SC2154
# One OpenSearch node without the security plugin. Server: opensearch. Values: url.
# It takes requests of at most 1 MB, so that a test can provoke a 413.

get() {
  micromamba create -q -y --no-deps -p "$home/conda" -c conda-forge opensearch=2.19.1
  mv "$home/conda/libexec/opensearch" "$home/dist"
  rm -rf "$home/conda"
  # The other modules only slow the start, and ingest-geoip may download databases.
  find "$home/dist/modules" -mindepth 1 -maxdepth 1 ! -name transport-netty4 -exec rm -r {} +
}

run() {
  local port user=()
  port=$(free_port)
  cp -rL "$home/dist" node
  mkdir -p node/plugins node/extensions node/tmp
  printf '%s\n' -Xms256m -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-AlwaysPreTouch \
    "-Djava.io.tmpdir=$dir/node/tmp" 18-:-Djava.security.manager=allow >node/config/jvm.options
  cat >node/config/opensearch.yml <<EOF
discovery.type: single-node
network.host: 127.0.0.1
http.port: $port
transport.port: $(free_port)
http.max_content_length: 1mb
cluster.routing.allocation.disk.threshold_enabled: false
indices.breaker.total.use_real_memory: false
EOF
  if [ "$(id -u)" = 0 ]; then # the server does not run as root
    chmod a+x "$dir"
    chown -R 65534 node
    user=(setpriv --reuid=65534 --regid=65534 --clear-groups)
  fi
  serve opensearch "${user[@]}" env "OPENSEARCH_JAVA_HOME=$(dirname "$(dirname "$(readlink -f "$(command -v java)")")")" \
    "OPENSEARCH_TMPDIR=$dir/node/tmp" "$dir/node/bin/opensearch"
  await opensearch curl -fs --noproxy '*' "http://127.0.0.1:$port/_cluster/health?wait_for_status=yellow"
  ready "url=http://127.0.0.1:$port"
}
