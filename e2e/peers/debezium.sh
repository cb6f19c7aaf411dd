# shellcheck shell=bash disable=SC2154
# Kafka Connect in standalone mode, with Debezium's PostgreSQL connector and the converter
# RegistryAvroConverter. Server: connect. DEBEZIUM_BROKERS names its Kafka.
#
# Value: url, of Connect's REST API.

get() {
  need kafka
  jars "$here/debezium/pom.xml" "$home/lib"
  rm "$home"/lib/{kafka-clients,connect-api,slf4j-api}-*.jar # the kafka peer has them
  javac -proc:none -cp "$SLUICE_PEERS/kafka/lib/*:$home/lib/*" -d "$home/classes" "$here/debezium/RegistryAvroConverter.java"
  mkdir -p "$home/classes/META-INF/services"
  echo RegistryAvroConverter >"$home/classes/META-INF/services/org.apache.kafka.connect.storage.Converter"
}

run() {
  local url
  url=http://127.0.0.1:$(free_port)
  cat >connect.properties <<END
bootstrap.servers=${DEBEZIUM_BROKERS:?}
listeners=$url
plugin.discovery=service_load
offset.storage.file.filename=$dir/offsets
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
END
  serve connect java -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData \
    -cp "$SLUICE_PEERS/kafka/lib/*:$home/lib/*:$home/classes" org.apache.kafka.connect.cli.ConnectStandalone "$dir/connect.properties"
  await connect curl -fsS --noproxy '*' --max-time 5 "$url/health"
  ready url="$url"
}
