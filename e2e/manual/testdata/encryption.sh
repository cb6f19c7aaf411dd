# shellcheck shell=bash disable=SC2034,SC2154
# The setup of docs/secure/encryption.md.

check_encryption() {
  sluice topic create cards
  echo 4111-1111-1111-1111 | sluice topic produce cards
  sluice backup data monday.backup
  test -z "$(grep -rlF 4111-1111 data monday.backup)"
  OLD_KEY_ID=$(sed -n 's/^active //p' node.keys)
}

await_new_key() {
  until sluice encryption status node.keys data | grep ' active  *data'; do sleep 0.5; done
}

make_plain_store() {
  stop_nodes
  sluice serve --data plain &
  sluice cluster health --wait 60s
  stop_nodes
}
