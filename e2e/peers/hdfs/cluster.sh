# What the HDFS peers share. A peer calls hdfs_configure, starts its NameNodes with
# hdfs_namenode, and then calls hdfs_datanodes.

hdfs_jars=$SLUICE_PEERS/hdfs/jars
hdfs_package=org.apache.hadoop.hdfs

# Short-lived JVMs on few cores: starting fast matters more than running fast.
hdfs_jvm=(java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData
  -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote -XX:-PrintWarnings
  -Djava.net.preferIPv4Stack=true --add-opens java.base/java.lang=ALL-UNNAMED)

# hdfs_xml: turns KEY=VALUE lines into a configuration file.
hdfs_xml() {
  local key value
  echo '<configuration>'
  while IFS='=' read -r key value; do
    [ -z "$key" ] || echo "  <property><name>$key</name><value>$value</value></property>"
  done
  echo '</configuration>'
}

# hdfs_configure DEFAULT_FS: writes conf/, for servers and clients, and the script ./hadoop.
# Standard input and $HDFS_PROPERTIES add KEY=VALUE lines to hdfs-site.xml.
hdfs_configure() {
  # The jars have no web pages, and the servers do not start without these directories.
  mkdir -p conf/webapps/{hdfs,datanode,static}
  cat >conf/log4j.properties <<'END'
log4j.rootLogger=${level},out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.target=System.err
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%d %p %c{1}: %m%n
END
  hdfs_xml >conf/core-site.xml <<END
fs.defaultFS=$1
hadoop.tmp.dir=$dir/\${node}
hadoop.proxyuser.flume.hosts=*
hadoop.proxyuser.flume.groups=*
hadoop.user.group.static.mapping.overrides=hdfs=supergroup;$(id -un)=supergroup;flume=users;alice=users;bob=users
END
  # Failure detection keeps its defaults: a dead DataNode is offered to writers for ten minutes.
  hdfs_xml >conf/hdfs-site.xml <<END
dfs.datanode.address=127.0.0.1:\${data.port}
dfs.datanode.ipc.address=127.0.0.1:\${ipc.port}
dfs.datanode.http.address=127.0.0.1:\${http.port}
dfs.datanode.hostname=127.0.0.1
data.port=0
ipc.port=0
http.port=0
dfs.heartbeat.interval=1
dfs.namenode.datanode.registration.ip-hostname-check=false
dfs.namenode.redundancy.considerLoad=false
dfs.namenode.safemode.extension=0
dfs.namenode.fs-limits.min-block-size=0
ipc.client.connect.retry.interval=250
$(cat)
${HDFS_PROPERTIES:-}
END
  # Hadoop looks up the machine's own name; this answers without DNS.
  echo "127.0.0.1 localhost $(hostname)" >hosts
  hdfs_java=("${hdfs_jvm[@]}" -Djdk.net.hosts.file="$dir/hosts"
    -Djava.io.tmpdir="$dir" -Dlevel=INFO -cp "$hdfs_jars/*:$dir/conf")
  {
    cat <<END
#!/usr/bin/env bash
# Hadoop's own client: hadoop dfs|dfsadmin|ec|haadmin|fsck|CLASS ARGUMENT...
case \$1 in
dfs) class=org.apache.hadoop.fs.FsShell ;;
dfsadmin) class=$hdfs_package.tools.DFSAdmin ;;
ec) class=$hdfs_package.tools.ECAdmin ;;
haadmin) class=$hdfs_package.tools.DFSHAAdmin ;;
fsck) class=$hdfs_package.tools.DFSck ;;
*) class=\$1 ;;
esac
END
    printf '%q ' exec "${hdfs_java[@]}" -Dnode=client -Dlevel=ERROR
    echo '"$class" "${@:2}"'
  } >hadoop
  chmod +x hadoop
}

# hdfs_format NAME [JVM_OPTION...]: formats a NameNode's storage.
hdfs_format() {
  "${hdfs_java[@]}" -Dnode="$1" "${@:2}" $hdfs_package.server.namenode.NameNode -format -nonInteractive >format.log 2>&1 ||
    fail "cannot format the NameNode: $(tail -n 20 format.log)"
}

# hdfs_namenode NAME [JVM_OPTION...]
hdfs_namenode() { serve "$1" "${hdfs_java[@]}" -Dnode="$1" "${@:2}" $hdfs_package.server.namenode.NameNode; }

# hdfs_datanodes NAMENODES: starts dn1 to dn3 and waits until each has reported to that many NameNodes.
hdfs_datanodes() {
  local name
  for name in dn1 dn2 dn3; do
    serve $name "${hdfs_java[@]}" -Dnode=$name -Ddata.port="$(free_port)" -Dipc.port="$(free_port)" -Dhttp.port="$(free_port)" \
      $hdfs_package.server.datanode.DataNode
  done
  for name in dn1 dn2 dn3; do await $name hdfs_reported $name "$1"; done
}

hdfs_reported() { (($(grep -c 'Successfully sent block report' "$1.log") >= $2)); }
