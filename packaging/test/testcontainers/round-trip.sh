#!/usr/bin/env bash
# round-trip.sh SLUICE ADDRESS: a record that is produced there reaches a consumer group.
set -euo pipefail
export SLUICE_BOOTSTRAP_SERVER=$2
echo hello | "$1" topic produce orders
[ "$("$1" topic consume orders --group g --exit)" = hello ]
