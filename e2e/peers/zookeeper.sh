# shellcheck shell=bash disable=SC2154
# One ZooKeeper server, from the jars of the peer hdfs.
#
# Values: address.

get() { need hdfs; }

run() {
  local port
  port=$(free_port)
  printf '%s\n' "dataDir=$dir/data" "clientPort=$port" clientPortAddress=127.0.0.1 admin.enableServer=false >zoo.cfg
  serve zookeeper java -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$SLUICE_PEERS/hdfs/jars/*" \
    org.apache.zookeeper.server.ZooKeeperServerMain zoo.cfg
  await zookeeper listening "$port"
  ready "address=127.0.0.1:$port"
}
