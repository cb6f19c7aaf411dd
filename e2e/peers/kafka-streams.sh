# shellcheck shell=bash disable=SC2154
# Kafka Streams and Kafka's tools, of a release with streams groups. There is no server.

get() { jars "$here/kafka-streams/pom.xml" "$home/tools"; }

run() { fail "kafka-streams has no server"; }
