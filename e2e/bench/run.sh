#!/usr/bin/env bash
# The agents' rows of go run ./e2e/bench: e2e/bench/run.sh [-n RUNS] [-l quarter|full|1g] [-w "a c e"] TOOL...
set -u
runs=5 lines=full loads="a b c d e"
while getopts n:l:w: option; do
  case $option in n) runs=$OPTARG ;; l) lines=$OPTARG ;; w) loads=$OPTARG ;; *) exit 2 ;; esac
done
shift $((OPTIND - 1))
[ $# -gt 0 ] || { sed -n '2s/^# //p' "$0" >&2; exit 2; }
sluice=$(type -P "${SLUICE:-sluice}") && sluice=$(realpath "$sluice")
work=$(realpath -m "${WORK:-${TMPDIR:-/tmp}/sluice-bench}")
PEERS=$(realpath -m "${PEERS:-/tmp/peers}") exec go -C "$(dirname "$0")/../.." run ./e2e/bench \
  -sluice "${sluice:-${SLUICE:-}}" -work "$work" -rounds "$runs" -lines "$lines" -agents "$*" $(printf 'agent-%s ' $loads)
