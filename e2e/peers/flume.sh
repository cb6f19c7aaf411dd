# Apache Flume 1.11, for the benchmarks. There is no server: they run it with the jars of hdfs.

get() {
  need hdfs
  jars "$here/../bench/peers/flume/pom.xml" "$home/lib"
}

run() { fail "flume has no server"; }
