# shellcheck shell=bash disable=SC2154
# Flume's hbase2 sink and Hadoop's S3A, in $home/lib. They run with the jars of the peers hbase
# and hdfs. There is no server.

get() { jars "$here/flume-stores/pom.xml" "$home/lib"; }

run() { fail "flume-stores has no server"; }
