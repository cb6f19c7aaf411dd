#!/bin/sh
# Starts nothing: a host may want only agents, and Kafka may still hold the port.
# An upgrade restarts what runs.
set -e
[ -d /var/lib/sluice ] || install -d -m 700 -o sluice -g sluice /var/lib/sluice
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  # A node's start may wait for its cluster, and the package manager must not.
  systemctl try-restart --no-block sluice.service sluice-edge.service 'sluice-agent@*.service'
fi
