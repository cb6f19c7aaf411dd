# shellcheck shell=bash disable=SC2154
# ClickHouse from Debian's packages, unpacked and not installed: the server "db", with HTTP only.
#
# Values: url, user and password.

get() {
  (
    cd "$home" || exit
    # The version is the distribution's. So are the libraries: all that this machine lacks.
    local libraries
    mapfile -t libraries < <(apt-get -s install --no-install-recommends clickhouse-server | awk '$1 == "Inst" && $2 ~ /^lib/ { print $2 }')
    apt-get -qq download clickhouse-server clickhouse-common "${libraries[@]}"
    for package in *.deb; do dpkg-deb -x "$package" unpacked; done
    rm ./*.deb
  )
}

run() {
  local port
  port=$(free_port)
  cat >config.xml <<XML
<yandex>
  <logger><level>warning</level><console>1</console></logger>
  <listen_host>127.0.0.1</listen_host>
  <http_port>$port</http_port>
  <path>$dir/data/</path>
  <timezone>UTC</timezone>
  <mark_cache_size>67108864</mark_cache_size>
  <users_config>config.xml</users_config>
  <profiles><default/></profiles>
  <quotas><default/></quotas>
  <users>
    <default>
      <password>sluice-secret</password>
      <networks><ip>127.0.0.1</ip></networks>
      <profile>default</profile>
      <quota>default</quota>
    </default>
  </users>
</yandex>
XML
  serve db env "LD_LIBRARY_PATH=$(printf '%s:' "$home"/unpacked/usr/lib/*-linux-*{,/clickhouse} "$home"/unpacked/usr/lib/clickhouse "$home"/unpacked/lib/*-linux-*)" \
    "$home/unpacked/usr/sbin/clickhouse-server" --config-file=config.xml
  await db listening "$port"
  ready url="http://127.0.0.1:$port" user=default password=sluice-secret
}
