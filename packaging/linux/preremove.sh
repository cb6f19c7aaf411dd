#!/bin/sh
# Data, the user and files that the package did not bring all stay, also on a purge.
set -e
case $1 in
remove | 0) # not an upgrade, as dpkg and rpm say it
  if [ -d /run/systemd/system ]; then
    systemctl stop sluice.service sluice-edge.service 'sluice-agent@*.service'
  fi
  if command -v systemctl >/dev/null; then
    systemctl --no-reload disable sluice.service sluice-edge.service sluice-agent@.service || true # fails for a masked unit
  fi
  ;;
esac
