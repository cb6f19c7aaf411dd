# HDFS 2.6, the line of CDH 5, which has no truncate: the servers of hdfs.sh, on Java 8.
source "$here/hdfs/cluster.sh"

hdfs_jars=$home/jars
hdfs_jvm=("$home/env/bin/java" -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Xverify:none
  -Djava.net.preferIPv4Stack=true)

get() {
  micromamba create -y -q -p "$home/env" -c conda-forge --override-channels openjdk=8
  jars "$here/hdfs-2.6/pom.xml" "$hdfs_jars"
}

run() {
  local rpc http
  rpc=127.0.0.1:$(free_port) http=127.0.0.1:$(free_port)
  hdfs_configure "hdfs://$rpc" <<END
dfs.namenode.http-address=$http
dfs.namenode.replication.considerLoad=false
END
  hdfs_format nn
  hdfs_namenode nn
  hdfs_datanodes 1
  ready url="hdfs://$rpc" conf="$dir/conf" hadoop="$dir/hadoop" nn.rpc="$rpc" nn.http="$http"
}
