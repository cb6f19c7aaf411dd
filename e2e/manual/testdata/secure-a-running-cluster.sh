# shellcheck shell=bash disable=SC2034,SC2154
# The setup of docs/secure/secure-a-running-cluster.md.

start_open_cluster() {
  start_cluster
  OLD_ROUTES=$routes
  sluice topic create orders --replicas 3
  echo first | sluice topic produce orders
}

stop_node() {
  kill "${pid[$1]}"
  wait "${pid[$1]}"
}

# restart_secured NUMBER [FLAG...]
restart_secured() {
  stop_node "$1"
  sluice serve --settings "secure/n$1/sluice.yaml" --data "d$1" "${@:2}" &
  pid[$1]=$!
  sluice cluster health --server "d$1" --wait 60s
}

add_secured_ports_to_others() {
  local i
  pid[1]=$! # the page has restarted n1
  for i in 2 3; do
    restart_secured $i --super-users "admin;ANONYMOUS" \
      --kafka PLAINTEXT://127.0.0.1:$((9091 + i)),SASL_SSL://127.0.0.1:$((9191 + i)) \
      --cluster-previous 127.0.0.1:622$i --cluster-previous-routes "$OLD_ROUTES"
  done
  echo second | sluice topic produce orders --command-config secure/client.properties
}

close_open_ports_of_others() {
  restart_secured 2
  restart_secured 3
  sluice topic consume orders --num 2 | sort | cmp - <(printf 'first\nsecond\n')
}
