#!/usr/bin/env bash
# package.sh deb|rpm: installs, upgrades and removes that package in a clean Debian that runs systemd.
# shellcheck source=packaging/test/lib.sh
. "$(dirname "$0")/lib.sh"
case ${1:-} in
  deb)
    install='dpkg --install /files/first.deb'
    upgrade='dpkg --force-confold --install /files/next.deb'
    purge='dpkg --purge sluice'
    ;;
  rpm) # Debian's packages are not in rpm's database. A reinstall runs the scripts as an upgrade does.
    install='rpm --install --nodeps /files/first.rpm'
    upgrade='rpm --reinstall --nodeps /files/first.rpm'
    purge='rpm --erase sluice'
    ;;
  *) fail "usage: package.sh deb|rpm" ;;
esac
# shellcheck source=packaging/test/debian.sh
. packaging/test/debian.sh
grep '^a1\.' README.md >"$work/files/flume.conf"

step "install; nothing starts by itself"
inside "$install"
says '^inactive$' inside 'systemctl show --value --property ActiveState sluice'
inside 'ls /usr/share/man/man1/sluice-serve.1.gz /usr/share/bash-completion/completions/sluice'
says '^$' inside 'systemd-analyze verify --man=no sluice.service sluice-edge.service sluice-agent@a1.service'

step "the README's broker"
inside 'echo "num-partitions: 7" >>/etc/sluice/sluice.yaml; systemctl enable --now sluice'
inside 'sluice cluster health --wait 60s; sluice topic create orders --partitions 6; echo hello | sluice topic produce orders'
says '^hello$' inside 'sluice topic consume orders --group billing --exit'
inside 'systemctl reload sluice'

step "the README's agent"
home=/var/lib/sluice-agent/a1
inside "cp /files/flume.conf /etc/sluice/; install -d -o sluice -g sluice $home $home/out; echo hello >$home/app.log"
inside 'systemctl enable --now sluice-agent@a1'
eventually inside "grep -r hello $home/out"
inside 'systemctl reload sluice-agent@a1'

step "a host's own flume.conf: another folder, a protected log, a command, port 514 and /tmp"
cat >"$work/files/host.conf" <<'EOF'
a2.sources = log syslog
a2.channels = c
a2.sinks = k
a2.sources.log.type = exec
a2.sources.log.command = tail -F /var/log/app.log
a2.sources.log.channels = c
a2.sources.syslog.type = syslogtcp
a2.sources.syslog.host = 127.0.0.1
a2.sources.syslog.port = 514
a2.sources.syslog.channels = c
a2.channels.c.type = file
a2.sinks.k.type = file_roll
a2.sinks.k.sink.directory = /tmp/out
a2.sinks.k.channel = c
EOF
inside 'install -D -m 644 /files/host.conf /etc/flume/conf/host.conf; install -d -o sluice /tmp/out
  echo protected | install -m 640 -g adm /dev/stdin /var/log/app.log
  printf "FLUME_CONF_DIR=/etc/flume/conf\nFLUME_CONF_FILE=host.conf\n" >/etc/sluice/agent-a2.env
  systemctl start sluice-agent@a2'
eventually inside 'echo "<13>Jan  1 00:00:00 host by-syslog" >/dev/tcp/127.0.0.1/514'
eventually inside 'grep -r protected /tmp/out; grep -r by-syslog /tmp/out'

step "an upgrade restarts the units, and keeps data and settings"
pids() { inside 'systemctl show --value --property MainPID sluice sluice-agent@a1 | grep .'; }
before=$(pids)
restarted() { ! pids | grep -xF -e 0 -e "$before" && inside 'systemctl is-active sluice && systemctl is-active sluice-agent@a1'; }
inside "$upgrade"
eventually restarted
says '^hello$' inside 'sluice cluster health --wait 60s; sluice topic consume orders --group audit --exit'
says '7 partitions' inside 'sluice topic create later'
inside "echo again >>$home/app.log"
eventually inside "grep -r again $home/out"
says '^1$' inside "cat $home/out/* | grep -c hello"

step "a purge stops and disables the units, and keeps the data"
inside "$purge"
says '^0$' inside 'systemctl list-units --state=active --no-legend "sluice*.service" | wc -l'
says '^0$' inside 'find /etc/systemd/system -name "sluice*" | wc -l'
inside "ls /etc/sluice/flume.conf $home/out; $install; systemctl start sluice"
says '^hello$' inside 'sluice cluster health --wait 60s; sluice topic consume orders --group again --exit'
