# HDFS 3.5: the NameNode nn and the DataNodes dn1 to dn3, with WebHDFS and simple authentication.
source "$here/hdfs/cluster.sh"

get() { jars "$here/hdfs/pom.xml" "$hdfs_jars"; }

run() {
  local rpc http
  rpc=127.0.0.1:$(free_port) http=127.0.0.1:$(free_port)
  hdfs_configure "hdfs://$rpc" <<<"dfs.namenode.http-address=$http"
  hdfs_format nn
  hdfs_namenode nn
  hdfs_datanodes 1
  ready url="hdfs://$rpc" webhdfs="webhdfs://$http" conf="$dir/conf" hadoop="$dir/hadoop" nn.rpc="$rpc" nn.http="$http"
}
