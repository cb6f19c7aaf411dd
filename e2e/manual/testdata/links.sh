# shellcheck shell=bash disable=SC2034,SC2154
# The setup of docs/operate/links.md.

PRIMARY=127.0.0.1:9092 STANDBY_USER=User:ANONYMOUS

start_primary() { start_node_with_orders; }

start_standby() {
  export SLUICE_SERVER=./standby
  sluice serve --data ./standby --kafka 127.0.0.1:9192 --http '' &
  sluice cluster health --wait 60s
  touch client.properties
}
