# shellcheck shell=bash disable=SC2034
# Replaces the site of recover.sh: each cluster has three secured, encrypted
# nodes, and the tier is in MinIO.
NODES="n1 n2 n3" STANDBY_USER=User:admin
EAST=127.0.0.1:9100 WEST=127.0.0.1:9200 TRIAL=127.0.0.1:9300
declare -A pids=([east]="" [west]="" [trial]="")
written=0

use() {
  local address=${1^^}
  current=$1
  export SLUICE_BOOTSTRAP_SERVER=${!address} SLUICE_SERVER=${!address%00}10 SLUICE_COMMAND_CONFIG=$PWD/$1.properties
}

all_nodes_answer() {
  local n
  for n in $NODES; do sluice cluster inventory --server "./$1/$n" >/dev/null 2>&1 || return 1; done
}

start() {
  local n
  for n in $NODES; do
    sluice serve --settings "secure-$1/$n/sluice.yaml" --data "$1/$n" --tier s3://lake/tier --tier-backup --tier-interval 1s \
      --offsets-topic-num-partitions 2 --transaction-state-log-num-partitions 2 2>>"$1-$n.log" &
    pids[$1]+=" $!"
  done
  until all_nodes_answer "$1"; do sleep 0.5; done
}

# end CLUSTER SIGNAL EXIT_CODE
end() {
  local pid
  for pid in ${pids[$1]}; do kill "-$2" "$pid"; done
  for pid in ${pids[$1]}; do wait "$pid" 2>/dev/null || [ $? = "$3" ]; done
  pids[$1]=""
}

# A clean stop must upload what was written just before it.
stop() {
  if [ "$1" = trial ]; then check; else write; fi
  end "$1" TERM 0
}

# A crash comes when the tier and the standby have everything, and no backup file does.
crash() {
  write
  await_restore_point
  [ -z "${pids[west]}" ] || until sluice link verify main --server ./west/n1; do sleep 0.5; done
  end "$1" KILL 137
}

# items are those that are the same in every copy.
items() {
  sluice cluster inventory -o json |
    jq -c '.items[] | select(.kind | test("^(topic|topic-config|user|acl|quota|group-offsets)$")) | select(.name != "admin")'
}

# write gives east more records and items.
write() {
  local before=$current
  use east
  written=$((written + 100))
  seq $((written - 99)) $written | sluice topic produce orders
  # Partition 1 gets nothing after the restores, so a failback finds it ending in their gaps.
  seq $((written - 99)) $written | sluice topic produce archive --partition $((written < 400))
  sluice group seek billing --topic archive --to end
  sluice user create "user-$written" --generate >/dev/null
  sluice acl allow "user-$written" read --topic archive
  items >items.want
  use "$before"
}

# check follows each block: the cluster in use has each record once, and every item.
check() {
  [ -n "${pids[$current]}" ] || return 0
  sluice topic consume orders --exit | sort -n | cmp - <(seq $written)
  sluice topic consume archive --exit | sort -n | cmp - <(seq $written)
  items | diff items.want -
  echo "$current has $written records and all items, after $SECONDS s"
}

# Not through peers.sh, whose ps does not work in the page's process namespace.
export AWS_ENDPOINT_URL=http://127.0.0.1:9000 AWS_ACCESS_KEY_ID=sluice AWS_SECRET_ACCESS_KEY=sluice-secret
export AWS_REGION=us-east-1 AWS_EC2_METADATA_DISABLED=true TZ=UTC
MINIO_ROOT_USER=sluice MINIO_ROOT_PASSWORD=sluice-secret MINIO_BROWSER=off MINIO_UPDATE=off MINIO_CI_CD=1 \
  "$SLUICE_PEERS/minio/env/bin/minio" server --quiet --address 127.0.0.1:9000 "$PWD/minio" &
until curl -fs -X PUT --aws-sigv4 aws:amz:us-east-1:s3 -u sluice:sluice-secret -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' $AWS_ENDPOINT_URL/lake; do
  kill -0 $!
  sleep 0.2
done

sluice encryption init keys
export SLUICE_ENCRYPTION_KEY_FILE=$PWD/keys
for cluster in east west trial; do
  use $cluster
  port=${SLUICE_BOOTSTRAP_SERVER#*:}
  sluice security init "$PWD/secure-$cluster" n1 n2 n3 --kafka-port "$port" --http-port $((port + 10)) --cluster-port $((port + 20)) >/dev/null
  cp secure-$cluster/client.properties $cluster.properties
done
# A restore brings the original's users, so the rehearsal has its admin from the start.
for n in $NODES; do cp secure-east/initial-users "secure-trial/$n/"; done
{ grep -v password= secure-trial/client.properties; grep password= east.properties; } >trial.properties

start_site() {
  start east
  use east
  sluice cluster health --wait 60s
  sluice topic create orders --partitions 3
  sluice topic create archive --partitions 2 -c remote.storage.enable=true -c local.retention.ms=1 -c retention.ms=-1
  sluice kafka-configs --alter --user clerks --add-config producer_byte_rate=1000000
  write
  await_restore_point
}
