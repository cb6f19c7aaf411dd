# shellcheck shell=bash
# Functions for the setup comments of any page; see run_test.go.

# start_node [FLAG...]
start_node() {
  sluice serve --data ./data "$@" &
  sluice cluster health --server ./data --wait 60s
}

# start_cluster [FLAG...] starts n1 to n3, whose process ids are pid[1] to pid[3].
start_cluster() {
  local i
  routes=127.0.0.1:6221,127.0.0.1:6222,127.0.0.1:6223
  for i in 1 2 3; do
    sluice serve --node n$i --data d$i --bootstrap n1,n2,n3 --routes $routes \
      --cluster 127.0.0.1:622$i --kafka 127.0.0.1:$((9091 + i)) --http 127.0.0.1:$((8483 + i)) "$@" &
    pid[i]=$!
  done
  sluice cluster health --wait 60s
}

stop_nodes() {
  local nodes node
  nodes=$(jobs -p)
  for node in $nodes; do kill "$node"; done
  for node in $nodes; do wait "$node"; done
}

make_stopped_node() {
  start_node_with_orders
  stop_nodes
}

start_node_with_orders() {
  start_node
  sluice topic create orders
  printf '{"total": 7}\n{"total": 250}\n' | sluice topic produce orders
}

start_node_with_acls() { start_node --acls --super-users ANONYMOUS; }

start_node_with_agent() {
  start_node_with_orders
  cat >numbers.conf <<END
a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = seq
a1.sources.r1.channels = c1
a1.channels.c1.type = memory
a1.sinks.k1.type = null
a1.sinks.k1.channel = c1
END
  sluice deploy numbers.conf
}

start_node_with_reader() {
  (umask 077 && echo 'a long password' >bob.pw)
  sluice user create bob --password-file bob.pw --initial-users users.txt
  start_node --initial-users users.txt --http-readers bob
  cat >bob.properties <<END
security.protocol=SASL_PLAINTEXT
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="bob" password="$(<bob.pw)";
END
  sluice undeploy shop --server http://127.0.0.1:8484 --command-config bob.properties 2>refusal || true
  grep 'does not have the admin role' refusal
}

make_audit_log() {
  start_node --audit-log audit.log
  sluice cluster balance
  grep -c '"type":"change"' audit.log
}
