# shellcheck shell=bash
# MIT Kerberos from Debian's packages, unpacked and not installed: a KDC for the realms
# SLUICE.TEST and OTHER.TEST, whose users may use the services of the first.
#
# Values: address, realm, krb5conf, keytabs (NAME.keytab for the principals below), and
# bin (kinit, klist, ktutil, kvno and kadmin.local, set up for this KDC).

get() {
  (
    cd "$home" || exit
    # The version is the distribution's: its archive keeps only the current one.
    apt-get -qq download krb5-kdc krb5-admin-server krb5-user libkrb5-3 libkrb5support0 libk5crypto3 libgssapi-krb5-2 \
      libgssrpc4 libkdb5-10 libkadm5srv-mit12 libkadm5clnt-mit12 libverto1 libverto-libev1 libev4 libss2 libcom-err2 libkeyutils1
    for package in *.deb; do dpkg-deb -x "$package" root; done
    rm ./*.deb
  )
}

# kdc_principal NAME KEYTAB [OPTION...]
kdc_principal() {
  local realm=SLUICE.TEST
  [[ $1 != *@* ]] || realm=${1#*@}
  bin/kadmin.local -r "$realm" addprinc -randkey +requires_preauth "${@:3}" "$1"
  bin/kadmin.local -r "$realm" ktadd -norandkey -k "keytabs/$2.keytab" "$1"
}

kdc_configure() {
  local root=$SLUICE_PEERS/kdc/root libraries program realm
  libraries=$(printf '%s:' "$root"/usr/lib/*-linux-* "$root"/lib/*-linux-*)
  mkdir -p bin keytabs
  for program in "$root"/usr/sbin/{krb5kdc,kdb5_util,kadmin.local} "$root"/usr/bin/{kinit,klist,ktutil,kvno}; do
    printf '#!/usr/bin/env bash\nLD_LIBRARY_PATH=%q KRB5_CONFIG=%q KRB5_KDC_PROFILE=%q exec %q "$@"\n' \
      "${libraries%:}" "$dir/krb5.conf" "$dir/kdc.conf" "$program" >"bin/${program##*/}"
  done
  chmod +x bin/*
  cat >krb5.conf <<END
[libdefaults]
  default_realm = SLUICE.TEST
  dns_lookup_kdc = false
  dns_lookup_realm = false
  dns_canonicalize_hostname = false
  rdns = false
  allow_weak_crypto = true
  allow_rc4 = true
  allow_des3 = true
[realms]
  SLUICE.TEST = {
    kdc = $kdc_address
  }
  OTHER.TEST = {
    kdc = $kdc_address
  }
END
  cat >kdc.conf <<END
[kdcdefaults]
  kdc_listen = $kdc_address
  kdc_tcp_listen = $kdc_address
[logging]
  default = STDERR
[dbmodules]
  db_module_dir = $(echo "$root"/usr/lib/*/krb5/plugins/kdb)
[realms]
END
  for realm in SLUICE.TEST OTHER.TEST; do
    cat >>kdc.conf <<END
  $realm = {
    database_name = $dir/$realm.db
    key_stash_file = $dir/$realm.stash
    max_renewable_life = 1d
  }
END
  done
}

# kdc_start sets kdc_address. Other peers call it too.
kdc_start() {
  local realm
  kdc_address=127.0.0.1:$(free_port)
  kdc_configure
  {
    for realm in SLUICE.TEST OTHER.TEST; do
      bin/kdb5_util -r $realm create -s -P test-only
      bin/kadmin.local -r $realm addprinc -pw test-only krbtgt/SLUICE.TEST@OTHER.TEST
    done
    kdc_principal flume flume
    kdc_principal "flume/$(hostname | tr '[:upper:]' '[:lower:]')" flume-host
    kdc_principal short short -maxlife 8s
    kdc_principal visitor@OTHER.TEST visitor
    kdc_principal hdfs/localhost hdfs -requires_preauth
    kdc_principal HTTP/localhost hdfs -requires_preauth
  } >kdc.log 2>&1 || fail "cannot create the realms: $(tail -n 5 kdc.log)"
  serve kdc "$dir/bin/krb5kdc" -n -r SLUICE.TEST -r OTHER.TEST
  await kdc listening "${kdc_address#*:}"
}

run() {
  kdc_start
  ready address="$kdc_address" realm=SLUICE.TEST krb5conf="$dir/krb5.conf" keytabs="$dir/keytabs" bin="$dir/bin"
}
