# shellcheck shell=bash disable=SC2154
# Cyrus SASL's GSSAPI module from Debian, with which kcat logs in by Kerberos. There is no server:
# tests set SASL_PATH to the directory sasl2.

get() {
  (
    cd "$home" || exit
    apt-get -qq download libsasl2-modules-gssapi-mit
    dpkg-deb -x ./*.deb root
    rm ./*.deb
    ln -sfn root/usr/lib/*/sasl2 sasl2
  )
}

run() { fail "cyrus-gssapi has no server"; }
