# shellcheck shell=bash disable=SC2034,SC2154
# The setup of docs/operate/disks.md.

OLD=$PWD/old NEW=$PWD/new DISK=$PWD/disk

# A cluster of one with a tier is the most suspicious of a copy.
start() {
  sluice serve --data "$1" --disk "$DISK" --node n1 --cluster 127.0.0.1:6221 --bootstrap n1 \
    --tier "file://$PWD/tier" --tier-backup --tier-interval 1s &
  until sluice topic list >/dev/null 2>&1; do sleep 0.2; done
}

records() { seq -f "%08g$(printf %20000s x)" 200; }

check() { sluice topic consume orders --exit | sort | cmp - <(records); }

start_with_records() {
  mkdir tier
  start "$OLD"
  sluice topic create orders
  records | sluice topic produce orders
  rsync -aS "$OLD/" "$NEW/" || [ $? = 24 ] # files have vanished
  stop_nodes
}

start_moved() {
  start "$NEW"
  sluice cluster health --wait 60s 2>&1 | tee health
  if grep restored health; then return 1; fi
  check
}

# The disk is added again at the next start.
lose_disk() {
  check
  stop_nodes
  start "$NEW"
  rm -r "$DISK"
  mkdir "$DISK"
  until sluice disk list | grep offline; do sleep 0.2; done
}

restart() {
  stop_nodes
  start "$NEW"
  sluice disk list | grep "$DISK  *data  *ok"
  check
}
