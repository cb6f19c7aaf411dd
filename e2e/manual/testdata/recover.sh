# shellcheck shell=bash disable=SC2034,SC2154
# The setup of docs/operate/recover.md.

# The site: east is the primary, west its standby, and trial a rehearsal. Each is one node here;
# secured_site.sh replaces this part.
NODES=n1 STANDBY_USER=User:ANONYMOUS
EAST=127.0.0.1:9092 WEST=127.0.0.1:9192 TRIAL=127.0.0.1:9292
declare -A pids

# use points the page's commands at a cluster.
use() {
  local address=${1^^}
  export SLUICE_SERVER=./$1/n1 SLUICE_BOOTSTRAP_SERVER=${!address}
}

start() {
  local address=${1^^}
  sluice serve --data "$1/n1" --kafka "${!address}" --http '' --tier "file://$PWD/tier" --tier-backup --tier-interval 1s &
  pids[$1]=$!
  until sluice cluster inventory --server "./$1/n1" >/dev/null 2>&1; do sleep 0.5; done
}

stop() {
  check
  kill "${pids[$1]}"
  wait "${pids[$1]}"
}

crash() {
  check
  kill -KILL "${pids[$1]}"
  wait "${pids[$1]}" || true
}

check() { sluice topic consume orders --exit | sort -n | cmp - <(seq 1000); }

start_site() {
  mkdir tier
  touch east.properties west.properties
  start east
  use east
  sluice topic create orders
  seq 1000 | sluice topic produce orders
  await_restore_point
}

# The disasters, on either site.
DATA_DIR=east/n1

# await_restore_point waits for one that has all that east has now.
await_restore_point() {
  local now=$EPOCHSECONDS
  until curl -fsS --unix-socket east/n1/admin.sock http://localhost/api/v1/tier |
    TZ=UTC jq -e "(.restorePoint // \"1970-01-01T00:00:00\")[:19] + \"Z\" | fromdate > $now" >/dev/null; do sleep 0.5; done
}

start_trial() {
  start trial
  use trial
}

lose_topic() {
  stop trial
  use east
  sluice topic delete orders --yes
}

lose_disks() {
  stop east
  rm -r east
  start east
}

lose_disks_after_backup() {
  local n
  for n in $NODES; do sluice backup "east/$n" "$n.backup"; done
  crash east
  rm -r east
}

start_restored_nodes() {
  local n
  for n in ${NODES#n1}; do sluice restore "$n.backup" "east/$n"; done # the page has restored n1
  start east
}

# lose_majority leaves d1 of a cluster of three, beside the site.
lose_majority() (
  unset SLUICE_SERVER SLUICE_BOOTSTRAP_SERVER SLUICE_COMMAND_CONFIG
  for i in 1 2 3; do
    sluice serve --node n$i --data d$i --bootstrap n1,n2,n3 --cluster 127.0.0.1:660$i \
      --routes 127.0.0.1:6601,127.0.0.1:6602,127.0.0.1:6603 --kafka 127.0.0.1:960$i --http '' &
  done
  until sluice cluster health --server ./d1; do sleep 0.5; done
  stop_nodes
  rm -r d2 d3
)

start_standby() {
  start west
  sluice link allow-standby "$STANDBY_USER"
  use west
  sluice link create main --from "$EAST" --from-config east.properties --standby
  until sluice link verify main; do sleep 1; done
}

write_in_rehearsal() { echo 1001 | sluice topic produce orders; }

lose_primary() { crash east; }

start_old_primary() {
  start east
  use east
  NEW_PRIMARY=$WEST
  cp west.properties client.properties
}
