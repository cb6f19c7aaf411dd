# shellcheck shell=bash
# HDFS with Kerberos: the servers kdc, nn and dn1. It accepts every level of protection, so the
# client's configuration chooses; $HDFS_PROPERTIES can narrow that. It has the values of the
# peers hdfs and kdc. Its files belong to the superuser hdfs.
source "$here/hdfs/cluster.sh"
source "$here/kdc.sh"

get() { need hdfs && need kdc; }

run() {
  local rpc http
  kdc_start
  rpc=localhost:$(free_port) http=localhost:$(free_port)
  hdfs_jvm+=(-Djava.security.krb5.conf="$dir/krb5.conf")
  # A secure DataNode otherwise wants HTTPS or a privileged port. Its transfers still use SASL.
  hdfs_configure "hdfs://$rpc" <<END
dfs.namenode.http-address=$http
dfs.replication=1
dfs.block.access.token.enable=true
dfs.data.transfer.protection=authentication,integrity,privacy
dfs.datanode.hostname=localhost
ignore.secure.ports.for.testing=true
dfs.namenode.kerberos.principal=hdfs/_HOST@SLUICE.TEST
dfs.namenode.keytab.file=$dir/keytabs/hdfs.keytab
dfs.datanode.kerberos.principal=hdfs/localhost@SLUICE.TEST
dfs.datanode.keytab.file=$dir/keytabs/hdfs.keytab
dfs.web.authentication.kerberos.principal=HTTP/localhost@SLUICE.TEST
dfs.web.authentication.kerberos.keytab=$dir/keytabs/hdfs.keytab
END
  mv conf/core-site.xml conf/core-common.xml
  hdfs_xml <<END | sed '1a <xi:include xmlns:xi="http://www.w3.org/2001/XInclude" href="core-common.xml"/>' >conf/core-site.xml
hadoop.security.authentication=kerberos
hadoop.security.auth_to_local=RULE:[1:\$1] RULE:[2:\$1]
hadoop.rpc.protection=authentication,integrity,privacy
hadoop.http.authentication.type=kerberos
hadoop.http.authentication.kerberos.principal=HTTP/localhost@SLUICE.TEST
hadoop.http.authentication.kerberos.keytab=$dir/keytabs/hdfs.keytab
END
  bin/kinit -c "$dir/hdfs.cache" -kt keytabs/hdfs.keytab hdfs/localhost
  sed -i "1a export KRB5CCNAME=$dir/hdfs.cache" hadoop

  hdfs_format nn
  hdfs_namenode nn
  serve dn1 "${hdfs_java[@]}" -Dnode=dn1 -Ddata.port="$(free_port)" -Dipc.port="$(free_port)" -Dhttp.port="$(free_port)" \
    "$hdfs_package.server.datanode.DataNode"
  await nn listening "${rpc#*:}"
  await dn1 hdfs_reported dn1 1
  ready url="hdfs://$rpc" webhdfs="webhdfs://$http" conf="$dir/conf" hadoop="$dir/hadoop" nn.rpc="$rpc" nn.http="$http" \
    realm=SLUICE.TEST krb5conf="$dir/krb5.conf" keytabs="$dir/keytabs" bin="$dir/bin"
}
