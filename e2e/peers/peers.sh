#!/usr/bin/env bash
# Fetches real servers and runs them on loopback. README.md has the details.
#
#   peers.sh get NAME...        fetch peers into $SLUICE_PEERS
#   peers.sh run NAME DIR       run one, with its state in DIR, until it gets SIGTERM or SIGINT
#   peers.sh kill DIR SERVER    kill -9 one server of a running peer
#   peers.sh start DIR SERVER   start that server again
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
block_ports=50 # for each run; see reserve_ports

fail() {
  echo "peers.sh: $*" >&2
  exit 1
}

# load NAME: defines the peer's get and run, and sets home to where its files are.
load() {
  [[ $1 != peers && -f $here/$1.sh ]] || fail "no peer is called $1; see $here/README.md"
  [ -n "${SLUICE_PEERS:-}" ] || fail "set SLUICE_PEERS to the directory that holds the peers"
  mkdir -p "$SLUICE_PEERS"
  SLUICE_PEERS=$(cd "$SLUICE_PEERS" && pwd)
  home=$SLUICE_PEERS/$1
  # shellcheck source=/dev/null
  source "$here/$1.sh"
}

# The functions from here to ready are for the peers' scripts.

# need NAME: fetches another peer, whose files are then in $SLUICE_PEERS/NAME.
need() { "$here/peers.sh" get "$1"; }

# jars POM DIR: copies the runtime dependencies of a pom.xml.
jars() { mvn -q -B -f "$1" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$2"; }

listening() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# free_port: prints an unused port of this run's block, each once.
free_port() {
  local port
  port=$(tail -n 1 ports 2>/dev/null) || port=$((first_port - 1))
  while ((++port < first_port + block_ports)); do
    if ! listening "$port"; then
      echo "$port" | tee -a ports
      return
    fi
  done
  fail "no port is free from $first_port to $((first_port + block_ports - 1))"
}

# serve SERVER COMMAND...: starts a server, with its output in SERVER.log. A restart
# repeats only the command, so set variables in it: env NAME=VALUE program.
serve() {
  printf '%q ' exec "${@:2}" >"$1.cmd"
  start_server "$1"
}

start_server() {
  bash "$1.cmd" >>"$1.log" 2>&1 </dev/null &
  echo $! >"$1.pid"
  disown
}

# alive PID: a zombie, which holds no port or lock, does not count.
alive() { [[ $(ps -o stat= -p "$1") == [^Z]* ]]; }

# await SERVER COMMAND...: repeats a command until it succeeds, for at most five minutes.
await() {
  local deadline=$((SECONDS + 300))
  until "${@:2}" >/dev/null 2>&1; do
    if ! alive "$(cat "$1.pid")" || ((SECONDS > deadline)); then
      tail -n 40 "$1.log" >&2
      fail "$1 did not come up; its log is $PWD/$1.log"
    fi
    sleep 0.25
  done
}

# ready KEY=VALUE...: writes peer.json, which tells the tests that the peer is up.
ready() {
  local pair separator=
  {
    printf '{'
    for pair; do
      pair=${pair//\\/\\\\}
      pair=${pair//\"/\\\"}
      printf '%s\n  "%s": "%s"' "$separator" "${pair%%=*}" "${pair#*=}"
      separator=,
    done
    printf '\n}\n'
  } >peer.json.tmp
  mv peer.json.tmp peer.json
  cat peer.json
}

# reserve_ports: sets first_port to a block of ports, which a lock keeps for this run until it
# ends. A port looks free until its server has bound it, seconds later for a JVM, and again while
# the server is down: without the lock, a peer beside this one could take it then. The blocks lie
# below the ports of the Go tests (package freeport) and of the kernel.
reserve_ports() {
  local blocks=200 start=$RANDOM i lock
  command -v flock >/dev/null || fail "flock is missing; install util-linux"
  mkdir -p "$SLUICE_PEERS/.ports"
  for ((i = 0; i < blocks; i++)); do
    first_port=$((10000 + (start + i) % blocks * block_ports))
    exec {lock}>"$SLUICE_PEERS/.ports/$first_port"
    if flock -n "$lock"; then return; fi
    exec {lock}>&-
  done
  fail "all $blocks blocks of ports are taken; stop some peers"
}

kill_server() {
  local pid
  pid=$(cat "$1.pid")
  rm "$1.pid"
  kill -9 "$pid" 2>/dev/null || true
  while alive "$pid"; do sleep 0.05; done
}

kill_servers() {
  for file in "$dir"/*.pid; do
    [ ! -f "$file" ] || kill_server "${file%.pid}"
  done
}

fetch() {
  load "$1"
  [ ! -f "$home/.fetched" ] || return 0
  echo "fetching $1 into $home"
  mkdir -p "$home"
  get
  touch "$home/.fetched"
}

case ${1:-}:$# in
get:1) fail "name the peers to fetch" ;;
get:*) for name in "${@:2}"; do (fetch "$name"); done ;;
run:3)
  load "$2"
  [ -f "$home/.fetched" ] || fail "$2 is not fetched; run: $0 get $2"
  mkdir -p "$3" && cd "$3" && dir=$PWD
  [ ! -e peer.json ] || fail "$dir holds an earlier run; give a new directory"
  trap kill_servers EXIT
  trap 'exit 0' TERM INT HUP
  reserve_ports
  run
  while :; do sleep 1; done
  ;;
kill:3) cd "$2" && kill_server "$3" ;;
start:3) cd "$2" && start_server "$3" ;;
*)
  sed -n '2,7s/^# \?//p' "$0" >&2
  exit 2
  ;;
esac
