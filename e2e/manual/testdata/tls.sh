# shellcheck shell=bash disable=SC2034,SC2154
# The setup of docs/secure/tls.md.

certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj "/CN=$1" -keyout "$1.key" -out "$1.crt" "${@:2}"
}

make_certificates() {
  certificate ca
  certificate node -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1
  certificate alice -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE
  cat alice.key alice.crt >alice.pem
}
