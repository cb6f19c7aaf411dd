# parquet-java, the reader of Spark, Hive and Flink. There is no server.

get() { jars "$here/parquet-java/pom.xml" "$home/jars"; }

run() { fail "parquet-java has no server"; }
