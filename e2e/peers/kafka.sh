# shellcheck shell=bash disable=SC2154
# One KRaft node of Apache Kafka with StandardAuthorizer. Server: kafka.
#
# Values: plaintext, ssl, sasl_plaintext and sasl_ssl (addresses), truststore (the CA, in PEM),
# keystore (PEM, for CN=alice; ssl asks for a certificate and does not require one), and classpath.
# The users admin, alice and bob log in by PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512 with the password
# NAME-secret. admin and ANONYMOUS are super users; the others have no ACLs.
#
# KAFKA_PEER_PROPERTIES holds more lines for server.properties; they win.

get() { jars "$here/kafka/pom.xml" "$home/lib"; }

# kafka_certificate NAME: writes a key and its certificate to NAME.pem.
kafka_certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj "/CN=$1" -CA ca.crt -CAkey ca.key \
    -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1,DNS:localhost -keyout "$1.key" -out "$1.crt" 2>/dev/null
  cat "$1.key" "$1.crt" >"$1.pem"
}

# kafka_configure writes server.properties and sets kafka_values. Other peers may append to both.
kafka_configure() {
  local name address listeners= controller
  controller=127.0.0.1:$(free_port)
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN=ca -keyout ca.key -out ca.crt 2>/dev/null
  kafka_certificate localhost
  kafka_certificate alice
  kafka_values=("truststore=$dir/ca.crt" "keystore=$dir/alice.pem" "classpath=$SLUICE_PEERS/kafka/lib/*")
  for name in plaintext ssl sasl_plaintext sasl_ssl; do
    address=127.0.0.1:$(free_port)
    listeners+=${listeners:+,}${name^^}://$address
    kafka_values+=("$name=$address")
  done
  cat >server.properties <<END
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@$controller
controller.listener.names=CONTROLLER
listeners=$listeners,CONTROLLER://$controller
advertised.listeners=$listeners
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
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
share.coordinator.state.topic.num.partitions=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
ssl.keystore.type=PEM
ssl.keystore.location=$dir/localhost.pem
ssl.truststore.type=PEM
ssl.truststore.location=$dir/ca.crt
ssl.client.auth=requested
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:ANONYMOUS
END
  for name in listener.name.sasl_{plaintext,ssl}; do
    cat >>server.properties <<END
$name.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\
  user_admin="admin-secret" user_alice="alice-secret" user_bob="bob-secret";
$name.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
$name.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
END
  done
  echo "${KAFKA_PEER_PROPERTIES:-}" >>server.properties
}

# kafka_start [JVM OPTION...]
kafka_start() {
  local name users=() java=(java -Xmx320m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData "$@" -cp "$SLUICE_PEERS/kafka/lib/*")
  for name in admin alice bob; do
    users+=(--add-scram "SCRAM-SHA-256=[name=$name,password=$name-secret]" --add-scram "SCRAM-SHA-512=[name=$name,password=$name-secret]")
  done
  "${java[@]}" kafka.tools.StorageTool format -t c2x1aWNlLWthZmthLXBlZQ -c server.properties "${users[@]}" >kafka.log 2>&1 ||
    fail "cannot format Kafka's storage: $(tail -n 5 kafka.log)"
  serve kafka "${java[@]}" kafka.Kafka "$dir/server.properties"
  await kafka grep -q 'Kafka Server started' kafka.log
}

run() {
  kafka_configure
  kafka_start
  ready "${kafka_values[@]}"
}
