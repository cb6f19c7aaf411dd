# yaml-language-server: $schema=sluice.schema.json
# An agent that fails over. Its log channel is replicated, so when its node is lost
# another node continues with the same events. Two sink instances drain the channel.
# Deploy it through any node; given to `sluice serve`, it runs on that node only.
#   sluice deploy cluster.yaml
version: 1
name: cluster
agents:
  web:
    placement: any
    sources:
      log:
        type: taildir
        channels: [events]
        positionFile: ${env:STATE:-/var/lib/sluice}/web/positions.json
        filegroups: {app: /var/log/app/.*\.log}
    channels:
      events: {type: log}
    sinks:
      files:
        type: file_roll
        instances: 2
        channel: events
        sink.directory: /var/log/sluice
