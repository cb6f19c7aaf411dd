# shellcheck shell=bash
# HBase with Kerberos and access control: the servers kdc and hbase. It accepts every level of
# protection, so the client's configuration chooses. It has the values of the peers hbase and kdc.
source "$here/hbase.sh"
source "$here/kdc.sh"

get() { need hbase && need kdc; }

run() {
  local role settings=()
  kdc_start
  kdc_principal hbase/localhost hbase -requires_preauth >>kdc.log 2>&1
  for role in master regionserver; do
    settings+=("hbase.$role.kerberos.principal=hbase/_HOST@SLUICE.TEST" "hbase.$role.keytab.file=$dir/keytabs/hbase.keytab")
  done
  for role in master region regionserver; do
    settings+=("hbase.coprocessor.$role.classes=org.apache.hadoop.hbase.security.access.AccessController")
  done
  hbase_java+=("-Djava.security.krb5.conf=$dir/krb5.conf")
  hbase_core=(hadoop.security.authentication=kerberos)
  hbase_start hbase.security.authentication=kerberos hbase.security.authorization=true hbase.superuser=hbase \
    hbase.rpc.protection=authentication,integrity,privacy "${settings[@]}"
  ready "zookeeper=$zookeeper" "conf=$dir/conf" "client=$dir/client" realm=SLUICE.TEST krb5conf="$dir/krb5.conf" keytabs="$dir/keytabs" bin="$dir/bin"
}
