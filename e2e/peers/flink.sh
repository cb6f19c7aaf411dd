# shellcheck shell=bash disable=SC2154
# Apache Flink and its Kafka connector. There is no server: a job runs a MiniCluster in its own JVM.

get() { jars "$here/flink/pom.xml" "$home/tools"; }

run() { fail "flink has no server"; }
