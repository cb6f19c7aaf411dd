#!/usr/bin/env bash
# Runs the deb's edge unit under systemd. It ships the journal to a broker across
# kills, rotations and an upgrade, and each entry must arrive once and in order.
# shellcheck source=packaging/test/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=packaging/test/debian.sh
. packaging/test/debian.sh

cat >"$work/files/logs.yaml" <<'EOF'
version: 1
topics:
  logs: {partitions: 1}
agents:
  logs:
    placement: hosts role=web
    sources:
      journal: {type: journald, units: ["writer-*"], channels: [disk]}
      file: {type: taildir, filegroups: {app: /var/log/app.log}, channels: [disk]}
    channels:
      disk: {type: file}
    sinks:
      out: {type: kafka, channel: disk, kafka: {bootstrap.servers: "this-node:9092", topic: logs}}
EOF
# writer NAME prints numbered lines until /run/NAME.stop exists, and then how many.
cat >"$work/files/writer" <<'EOF'
for ((n = 1; ; n++)); do
  echo "$1 $n"
  [ ! -e "/run/$1.stop" ] || break
  ((n % 10)) || sleep 0.1
done
echo "total of $1: $n"
exec sleep infinity # journald finds the unit of a line by its process
EOF

edge() { inside "systemctl show --value --property $1 sluice-edge"; }
topic() { inside 'sluice topic consume logs --exit'; }
has() { grep -q "$1" <<<"$(topic)"; }
health() { inside "sluice health --server /var/lib/sluice-edge 2>&1 | grep '$1'"; }
start_writer() { inside "systemd-run --quiet --unit writer-$1 --property LogRateLimitIntervalSec=0 ${2:-} bash /files/writer $1"; }

# flows NAME: waits until a line that is not written yet has arrived.
flows() {
  local last
  last=$(inside "journalctl --unit writer-$1 --output cat | grep '^$1 ' | tail -1")
  eventually has "^$1 $((${last#* } + 20))$"
}

# arrived_once NAME: ends the writer, and compares the topic with all that it wrote.
arrived_once() {
  local all total
  inside "touch /run/$1.stop"
  eventually has "^total of $1: "
  all=$(topic)
  total=$(sed -n "s/^total of $1: //p" <<<"$all")
  seq -f "$1 %.0f" "$total" >"$work/written"
  grep "^$1 " <<<"$all" | diff "$work/written" - | head -20
  echo "$1: each of $total entries arrived once"
}

step "the unit starts, and the package upgrades, while the cluster is away"
inside 'dpkg --install /files/first.deb'
says '^inactive$' edge ActiveState
inside 'echo "fleet: 127.0.0.1:7422" >>/etc/sluice/sluice.yaml; systemctl start sluice; sluice cluster health --wait 60s
  (umask 077; sluice fleet token create >/etc/sluice/token); systemctl stop sluice
  printf "JOIN=127.0.0.1:7422\nARGS=--host-name web-1 --label role=web\n" >/etc/sluice/edge.env
  systemctl enable --now sluice-edge'
inside 'dpkg --force-confold --install /files/next.deb'
eventually says '^No jobs' inside 'systemctl list-jobs'
says '^active$' edge ActiveState
says '(^| )network\.target' edge After

step "it joins, and reads the journal and a protected log"
inside 'echo protected | install -m 640 -g adm /dev/stdin /var/log/app.log; useradd --uid 1000 ann
  systemctl start sluice; sluice cluster health --wait 60s'
eventually inside 'sluice fleet list | grep "web-1.*connected"'
inside 'sluice deploy /files/logs.yaml'
start_writer system
start_writer user '--uid ann' # in a journal file of its own
eventually has '^system 1$'
eventually has '^protected$'
inside 'sluice health --server /var/lib/sluice-edge; ls /var/log/journal/*/user-1000.journal'

step "kills and rotations"
kill_agent='systemctl kill --kill-who=main --signal=KILL sluice-edge'
journalctls='grep -slx journalctl /proc/[0-9]*/comm | cut -d/ -f3'
for fault in \
  "$kill_agent" \
  'journalctl --rotate' \
  "$kill_agent; journalctl --rotate" \
  "$kill_agent; systemctl kill --kill-who=main --signal=KILL sluice" \
  "kill -KILL \$($journalctls)" \
  "journalctl --rotate; $kill_agent" \
  'systemctl restart systemd-journald' \
  'journalctl --relinquish-var' \
  'journalctl --flush' \
  'journalctl --relinquish-var' \
  'systemctl stop sluice-edge; journalctl --flush; systemctl start sluice-edge' \
  'dpkg --force-confold --install /files/next.deb'; do
  echo "$fault"
  inside "$fault"
  flows system
done
arrived_once system
arrived_once user
says '^[3-9]$' inside 'ls /var/log/journal/*/system@* | wc -l'
says '^1$' inside "$journalctls | wc -l"
inside 'sluice health --server /var/lib/sluice-edge'

step "without its groups it is unhealthy, and skips nothing"
inside 'mkdir /run/systemd/system/sluice-edge.service.d
  printf "[Service]\nSupplementaryGroups=\n" >/run/systemd/system/sluice-edge.service.d/groups.conf
  chmod o+r /var/log/app.log /var/log/journal/*/user-1000.journal; systemctl daemon-reload; systemctl restart sluice-edge'
start_writer denied
eventually health 'group systemd-journal'
inside 'rm /run/systemd/system/sluice-edge.service.d/groups.conf; systemctl daemon-reload; systemctl restart sluice-edge'
arrived_once denied

step "entries that are vacuumed before they are read are reported"
inside 'systemctl stop sluice-edge; journalctl --sync; journalctl --quiet --rotate --vacuum-size=1; systemctl start sluice-edge'
start_writer later
eventually health 'vacuumed away'
arrived_once later

step "a host that leaves for good delivers the journal to its end"
inside 'systemctl stop sluice-edge; rm -r /var/lib/sluice-edge; sluice fleet token create --ephemeral >/etc/sluice/token
  printf "JOIN=127.0.0.1:7422\nARGS=--host-name web-2 --label role=web --drain 6s\n" >/etc/sluice/edge.env
  printf "[Service]\nTimeoutStopSec=2\n" >/run/systemd/system/sluice-edge.service.d/timeout.conf
  systemctl daemon-reload; systemctl start sluice-edge'
start_writer first
eventually has '^first 1$'
inside 'touch /run/first.stop; until journalctl --unit writer-first | grep -q total; do sleep 0.1; done; systemctl stop sluice-edge'
says '^success$' edge Result
has '^total of first: '

step "it may drain for longer than the unit's timeout, and fails if events stay"
inside 'systemctl start sluice-edge'
start_writer leaving
eventually has '^leaving 1$'
inside 'systemctl stop sluice; sleep 1; systemctl stop sluice-edge'
says '^exit-code$' edge Result
says '^1$' edge ExecMainStatus

step "a purge stops and disables the unit while the cluster is away, and keeps the events"
inside 'systemctl start sluice-edge'
eventually inside 'sluice topology describe --server /var/lib/sluice-edge | grep journal'
inside 'dpkg --purge sluice'
says '^0$' inside 'grep -slx -e sluice -e journalctl /proc/[0-9]*/comm | wc -l'
says '^0$' inside 'find /etc/systemd/system -name "sluice*" | wc -l'
inside 'ls /var/lib/sluice-edge/badger /etc/sluice/edge.env'
