# shellcheck shell=bash disable=SC2034,SC2154
# The setup of docs/operate/fleet.md.

start_fleet_node() { start_node --fleet 127.0.0.1:7422; }

await_host() {
  until sluice fleet list | grep '1 connected'; do sleep 0.5; done
}
