# shellcheck shell=bash disable=SC2154
# MariaDB from Debian's packages, unpacked and not installed: the server "db", which offers TLS.
#
# Values: url (JDBC), user, password, and ca, which has signed its certificate for localhost.

get() {
  (
    cd "$home" || exit
    # The version is the distribution's: its archive keeps only the current one.
    apt-get -qq download mariadb-server-core mariadb-client-core libaio1 libnuma1 liburing2
    for package in *.deb; do dpkg-deb -x "$package" unpacked; done
    rm ./*.deb
  )
}

run() {
  local port libraries
  port=$(free_port)
  libraries=$(echo "$home"/unpacked/usr/lib/*-linux-gnu)
  openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=localhost \
    -addext subjectAltName=DNS:localhost -keyout key.pem -out ca.pem 2>/dev/null
  LD_LIBRARY_PATH=$libraries "$home/unpacked/usr/bin/mariadb-install-db" --no-defaults --basedir="$home/unpacked/usr" \
    --datadir="$dir/data" --skip-name-resolve --skip-test-db --innodb-log-file-size=8M >install.log
  cat >init.sql <<SQL
CREATE DATABASE IF NOT EXISTS shop CHARACTER SET utf8mb4;
GRANT ALL ON shop.* TO sluice@'127.0.0.1' IDENTIFIED BY 'sluice-secret';
SQL
  serve db env LD_LIBRARY_PATH="$libraries" "$home/unpacked/usr/sbin/mariadbd" --no-defaults --user="$(id -un)" \
    --basedir="$home/unpacked/usr" --datadir="$dir/data" --socket="$dir/db.sock" --pid-file="$dir/data/pid" \
    --bind-address=127.0.0.1 --port="$port" --skip-name-resolve --init-file="$dir/init.sql" \
    --innodb-log-file-size=8M --innodb-flush-log-at-trx-commit=2 --ssl-cert="$dir/ca.pem" --ssl-key="$dir/key.pem"
  await db grep -q 'ready for connections' db.log
  ready url="jdbc:mysql://127.0.0.1:$port/shop" user=sluice password=sluice-secret ca="$dir/ca.pem"
}
