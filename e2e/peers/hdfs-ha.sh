# HDFS 3.5 as the name service "ha": the NameNodes nn1 (active) and nn2, and the DataNodes
# dn1 to dn3. The edit log is in a shared directory and failover is manual, which saves
# the JVMs of JournalNodes, ZooKeeper and failover controllers; clients see no difference.
source "$here/hdfs/cluster.sh"

get() { need hdfs; }

run() {
  local name addresses=() properties=
  for name in nn1 nn2; do
    local rpc http
    rpc=127.0.0.1:$(free_port) http=127.0.0.1:$(free_port)
    addresses+=("$name.rpc=$rpc" "$name.http=$http")
    properties+="dfs.namenode.rpc-address.ha.$name=$rpc"$'\n'"dfs.namenode.http-address.ha.$name=$http"$'\n'
  done
  hdfs_configure hdfs://ha <<END
dfs.nameservices=ha
dfs.ha.namenodes.ha=nn1,nn2
dfs.ha.namenode.id=\${node}
dfs.namenode.shared.edits.dir=file://$dir/edits
dfs.client.failover.proxy.provider.ha=$hdfs_package.server.namenode.ha.ConfiguredFailoverProxyProvider
$properties
END
  hdfs_format nn1
  cp -r nn1 nn2
  hdfs_namenode nn1
  hdfs_namenode nn2
  hdfs_datanodes 2
  ./hadoop haadmin -transitionToActive --forceactive nn1
  ready url=hdfs://ha webhdfs=webhdfs://ha conf="$dir/conf" hadoop="$dir/hadoop" "${addresses[@]}"
}
