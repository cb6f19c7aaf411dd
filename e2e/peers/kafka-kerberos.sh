# shellcheck shell=bash disable=SC2154
# Apache Kafka that also offers GSSAPI on its SASL_SSL listener: the servers kdc and kafka. It has
# the values of the peers kafka and kdc. The principal short is a super user.
source "$here/kafka.sh"
source "$here/kdc.sh"

get() { need kafka && need kdc; }

run() {
  kdc_start
  kdc_principal kafka/localhost kafka -requires_preauth >>kdc.log 2>&1
  kafka_configure
  cat >>server.properties <<END
listener.name.sasl_ssl.sasl.enabled.mechanisms=GSSAPI
sasl.kerberos.service.name=kafka
listener.name.sasl_ssl.gssapi.sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required \\
  useKeyTab=true storeKey=true keyTab="$dir/keytabs/kafka.keytab" principal="kafka/localhost@SLUICE.TEST";
super.users=User:short;User:ANONYMOUS
END
  kafka_start "-Djava.security.krb5.conf=$dir/krb5.conf"
  ready "${kafka_values[@]}" realm=SLUICE.TEST krb5conf="$dir/krb5.conf" keytabs="$dir/keytabs" bin="$dir/bin"
}
