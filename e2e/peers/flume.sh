# Apache Flume 1.11. There is no server: tests and benchmarks run it with the jars of hdfs.

get() {
  need hdfs
  jars "$here/../bench/peers/flume/pom.xml" "$home/lib"
}

run() { fail "flume has no server"; }
