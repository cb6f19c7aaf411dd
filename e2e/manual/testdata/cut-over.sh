# shellcheck shell=bash disable=SC2154
# The setup of docs/start/cut-over.md: clients that write and read between its steps.

# billing_reads ADDRESS LINE... fails unless the group gets exactly these offsets and values.
billing_reads() {
  sluice topic consume orders --group billing --exit --format '%o %v\n' --bootstrap-server "$1" |
    diff - <(printf '%s\n' "${@:2}")
}

write_unread_record() { echo second | sluice topic produce orders --bootstrap-server "$OLD"; }

check_promoted_offsets() {
  echo third | sluice topic produce orders --bootstrap-server "$NEW"
  billing_reads "$NEW" '1 second' '2 third'
  sluice link status old
}

write_after_promotion() { echo fourth | sluice topic produce orders --bootstrap-server "$NEW"; }

check_rolled_back_offsets() { billing_reads "$OLD" '3 fourth'; }
