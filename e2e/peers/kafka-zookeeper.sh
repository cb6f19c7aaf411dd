# shellcheck shell=bash disable=SC2154
# One broker of Apache Kafka 2.4, which has no topic ids and still writes message formats 0 and 1.
# Servers: zookeeper and kafka. Value: plaintext (its address).
#
# KAFKA_PEER_PROPERTIES holds more lines for server.properties; they win.

get() { jars "$here/kafka-zookeeper/pom.xml" "$home/lib"; }

run() {
  local zookeeper address java=(java -Xmx320m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -cp "$home/lib/*")
  zookeeper=$(free_port) address=127.0.0.1:$(free_port)
  printf '%s\n' "dataDir=$dir/zookeeper" "clientPort=$zookeeper" clientPortAddress=127.0.0.1 tickTime=1000 admin.enableServer=false >zoo.cfg
  cat >server.properties <<END
broker.id=1
zookeeper.connect=127.0.0.1:$zookeeper
zookeeper.session.timeout.ms=6000
zookeeper.connection.timeout.ms=60000
listeners=PLAINTEXT://$address
log.dirs=$dir/data
num.network.threads=1
num.io.threads=2
log.cleaner.dedupe.buffer.size=2097152
group.initial.rebalance.delay.ms=0
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
${KAFKA_PEER_PROPERTIES:-}
END
  serve zookeeper "${java[@]}" -Dzookeeper.jmx.log4j.disable=true org.apache.zookeeper.server.ZooKeeperServerMain "$dir/zoo.cfg"
  await zookeeper listening "$zookeeper"
  # After a kill the broker cannot register until its old session has expired.
  serve kafka bash -c '[ ! -d data ] || sleep 8; exec "$@"' - "${java[@]}" kafka.Kafka "$dir/server.properties"
  await kafka grep -q 'KafkaServer id=1. started' kafka.log
  ready "plaintext=$address"
}
