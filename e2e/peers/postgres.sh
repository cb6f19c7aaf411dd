# shellcheck shell=bash disable=SC2154
# PostgreSQL from conda-forge: the server "db", which offers TLS and asks for passwords.
#
# Values: url (JDBC), user, password, and ca, which has signed its certificate for localhost.

get() {
  micromamba create -y -q -p "$home/env" -c conda-forge --override-channels postgresql=17
}

run() {
  local port as=()
  port=$(free_port)
  mkdir data
  echo sluice-secret >password
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=localhost \
    -addext subjectAltName=DNS:localhost -keyout key.pem -out ca.pem 2>/dev/null
  # PostgreSQL refuses uid 0, and another user could not read its files in root's home.
  [ "$(id -u)" != 0 ] || as=(unshare --map-user=65534 --map-group=65534)
  "${as[@]}" "$home/env/bin/initdb" -D data -U sluice --pwfile=password -A scram-sha-256 -E UTF8 --locale=C --no-sync >initdb.log
  # A killed server that nobody has reaped yet still seems to hold its lock file.
  serve db "${as[@]}" sh -c 'rm -f data/postmaster.pid; exec "$@"' sh "$home/env/bin/postgres" -D data -p "$port" \
    -c listen_addresses=127.0.0.1 -c unix_socket_directories= -c dynamic_shared_memory_type=mmap \
    -c wal_level=logical -c fsync=off -c ssl=on -c ssl_cert_file="$dir/ca.pem" -c ssl_key_file="$dir/key.pem"
  await db "$home/env/bin/pg_isready" -h 127.0.0.1 -p "$port"
  ready url="jdbc:postgresql://127.0.0.1:$port/postgres" user=sluice password=sluice-secret ca="$dir/ca.pem"
}
