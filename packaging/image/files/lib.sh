# shellcheck shell=bash
# What the image's scripts share. They use bash because dash drops a variable with a
# hyphen in its name, such as KAFKA_LISTENER_NAME_X_SCRAM-SHA-256_SASL_JAAS_CONFIG.

exit_usage=2
# shellcheck disable=SC2034
exit_config=78

# Process 1 ignores a signal that it has no handler for.
trap 'exit 143' TERM
trap 'exit 130' INT

# fail CODE MESSAGE
fail() {
  echo "error: $2" >&2
  exit "$1"
}

usage() { fail $exit_usage "usage: ${0##*/} $1"; }

# is_stock FILE: it is the image's own server.properties, unchanged.
is_stock() { cmp -s -- "$1" /usr/lib/sluice/server.properties; }

# scram_users_file prints where "kafka-storage format --add-scram" leaves its users. That is
# on the data volume, because an init container may run it.
scram_users_file() {
  local dir log_dirs
  IFS=, read -ra log_dirs <<<"${KAFKA_LOG_DIRS:-}"
  for dir in "${log_dirs[@]}" /var/lib/kafka{/data,} /tmp/{kraft-combined,kafka}-logs /bitnami{/kafka,} /var/lib/sluice; do
    if mountpoint -q "$dir"; then break; fi
  done
  echo "$dir/kafka-storage-users"
}

# export_scram_users makes the node import those users at its first start.
export_scram_users() {
  local file
  file=$(scram_users_file)
  if [[ -s $file ]]; then export SLUICE_INITIAL_USERS=${SLUICE_INITIAL_USERS:-$file}; fi
}
