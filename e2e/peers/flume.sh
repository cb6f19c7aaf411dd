# shellcheck shell=bash disable=SC2154
# Apache Flume 1.11: $home serves as FLUME_HOME. There is no server; peers.InstallFlume runs
# agents. Flume's hdfs sink also needs the jars of the peer hdfs.

get() { jars "$here/../bench/peers/flume/pom.xml" "$home/lib"; }

run() { fail "flume has no server"; }
