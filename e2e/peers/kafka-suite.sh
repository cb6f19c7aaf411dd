# shellcheck shell=bash disable=SC2154
# What Apache Kafka's integration tests need to compile and run. There is no server.

get() { jars "$here/kafka-suite/pom.xml" "$home/lib"; }

run() { fail "kafka-suite has no server"; }
