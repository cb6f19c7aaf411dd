# shellcheck shell=bash disable=SC2154
# Ganglia's gmond from Debian's packages, unpacked and not installed. It only receives.
#
# Values: address (UDP for metrics, and TCP for the XML of all that it holds).

get() {
  (
    cd "$home" || exit
    # The version is the distribution's: its archive keeps only the current one.
    apt-get -qq download ganglia-monitor libganglia1 libapr1 libconfuse2 libpcre3 libtirpc3 libexpat1
    for package in *.deb; do dpkg-deb -x "$package" unpacked; done
    rm ./*.deb
  )
}

run() {
  local port
  port=$(free_port)
  cat >gmond.conf <<EOF
globals {
  daemonize = no
  setuid = no
  mute = yes
}
cluster { name = "test" }
udp_recv_channel {
  bind = 127.0.0.1
  port = $port
}
tcp_accept_channel {
  bind = 127.0.0.1
  port = $port
}
EOF
  serve gmond env "LD_LIBRARY_PATH=$(printf '%s:' "$home"/unpacked/usr/lib "$home"/unpacked/usr/lib/*-linux-* "$home"/unpacked/lib/*-linux-*)" \
    "$home/unpacked/usr/sbin/gmond" -f -c gmond.conf
  await gmond listening "$port"
  ready "address=127.0.0.1:$port"
}
