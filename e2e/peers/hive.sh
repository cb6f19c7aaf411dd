# shellcheck shell=bash disable=SC2154
# Hive 1.2 on Java 8: the server "metastore", with Derby and a local warehouse.
# $home serves as HIVE_HOME, and also has Hadoop's jars and Flume's Hive sink.
# peer.json has metastore (its URI), java (a JAVA_HOME), conf (the directory of hive-site.xml
# for clients) and hive (Hive's command line).

get() {
  need flume
  micromamba create -y -q -p "$home/env" -c conda-forge --override-channels openjdk=8
  jars "$here/hive/pom.xml" "$home/lib"
  "$home/env/bin/javac" -proc:none -cp "$home/lib/*" -d "$home" "$here/hive/Metastore.java"
}

# hive_configure DIR KEY=VALUE...: writes a configuration directory.
hive_configure() {
  local pair
  mkdir "$1"
  {
    echo '<configuration>'
    for pair in "${@:2}" \
      "hive.exec.scratchdir=$dir/scratch" "hive.exec.local.scratchdir=$dir/local" "hive.downloaded.resources.dir=$dir/resources" \
      hive.support.concurrency=true hive.txn.manager=org.apache.hadoop.hive.ql.lockmgr.DbTxnManager; do
      echo "<property><name>${pair%%=*}</name><value>${pair#*=}</value></property>"
    done
    echo '</configuration>'
  } >"$1/hive-site.xml"
}

run() {
  local port java
  port=$(free_port)
  java=("$home/env/bin/java" -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Xverify:none "-Djava.io.tmpdir=$dir" "-Duser.home=$dir")
  hive_configure server "javax.jdo.option.ConnectionURL=jdbc:derby:$dir/derby;create=true" "hive.metastore.warehouse.dir=file://$dir/warehouse"
  hive_configure conf "hive.metastore.uris=thrift://127.0.0.1:$port"
  {
    echo '#!/usr/bin/env bash'
    printf '%q ' exec "${java[@]}" -cp "$dir/conf:$home/lib/*" org.apache.hadoop.hive.cli.CliDriver
    echo '"$@"'
  } >hive
  chmod +x hive

  serve metastore "${java[@]}" -cp "$dir/server:$home:$home/lib/*" Metastore "$port"
  await metastore listening "$port"
  ready "metastore=thrift://127.0.0.1:$port" "java=$home/env" "conf=$dir/conf" "hive=$dir/hive"
}
