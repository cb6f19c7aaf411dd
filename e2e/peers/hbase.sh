# shellcheck shell=bash
# HBase, standalone: ZooKeeper, a master and two region servers in one JVM, the server "hbase".
# peer.json has zookeeper (host:port), conf (the directory of hbase-site.xml) and client
# (a program that reads commands for HBase's Java client; see hbase/Client.java).

hbase_java=(java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Djava.net.preferIPv4Stack=true)
hbase_core=() # the settings of core-site.xml

get() {
  jars "$here/hbase/pom.xml" "$home/lib"
  javac -proc:none -nowarn -cp "$home/lib/*" -d "$home/classes" "$here/hbase/Client.java"
}

# hbase_site KEY=VALUE...: prints a configuration file.
hbase_site() {
  local pair
  echo '<configuration>'
  for pair; do
    echo "<property><name>${pair%%=*}</name><value>${pair#*=}</value></property>"
  done
  echo '</configuration>'
}

# hbase_start KEY=VALUE...: starts HBase with more settings, and waits until it takes requests.
hbase_start() {
  local port java open
  port=$(free_port)
  zookeeper=127.0.0.1:$port
  mkdir conf
  hbase_site "${hbase_core[@]}" >conf/core-site.xml
  # The raw file system honours hflush, so the write-ahead log survives kill -9.
  hbase_site "hbase.rootdir=file://$dir/data" "hbase.tmp.dir=$dir/tmp" \
    fs.file.impl=org.apache.hadoop.fs.RawLocalFileSystem hbase.wal.provider=filesystem hbase.unsafe.stream.capability.enforce=false \
    hbase.zookeeper.quorum=127.0.0.1 "hbase.zookeeper.property.clientPort=$port" \
    hbase.master.hostname=localhost hbase.unsafe.regionserver.hostname=localhost \
    hbase.master.ipc.address=127.0.0.1 hbase.regionserver.ipc.address=127.0.0.1 hbase.localcluster.assign.random.ports=true \
    hbase.master.info.port=-1 hbase.regionserver.info.port=-1 \
    hbase.regionserver.handler.count=4 hbase.regionserver.msginterval=500 hbase.netty.worker.count=2 hbase.client.pause=50 hbase.client.retries.number=40 \
    hbase.server.keyvalue.maxsize=1048576 "$@" >conf/hbase-site.xml
  printf '%s\n' log4j.rootLogger=WARN,out log4j.logger.org.apache.hadoop.hbase.master.HMaster=INFO \
    log4j.appender.out=org.apache.log4j.ConsoleAppender log4j.appender.out.target=System.err \
    log4j.appender.out.layout=org.apache.log4j.PatternLayout 'log4j.appender.out.layout.ConversionPattern=%d %p %c{1}: %m%n' >conf/log4j.properties

  java=("${hbase_java[@]}" -cp "$dir/conf:$SLUICE_PEERS/hbase/classes:$SLUICE_PEERS/hbase/lib/*")
  for open in java.nio sun.nio.ch java.lang java.lang.reflect java.util jdk.internal.misc jdk.internal.ref; do
    java+=("--add-opens=java.base/$open=ALL-UNNAMED")
  done
  {
    echo '#!/usr/bin/env bash'
    printf '%q ' exec "${java[@]}" -Xmx256m Client
  } >client
  chmod +x client

  serve hbase "${java[@]}" -Xmx768m org.apache.hadoop.hbase.master.HMaster --localRegionServers=2 --minRegionServers=2 start
  await hbase grep -q 'Master has completed initialization' hbase.log
}

run() {
  hbase_start
  ready "zookeeper=$zookeeper" "conf=$dir/conf" "client=$dir/client"
}
