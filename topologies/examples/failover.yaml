# yaml-language-server: $schema=sluice.schema.json
# Failover between two disks: the second sink takes over when the first fails.
version: 1
agents:
  a1:
    sources:
      r1:
        type: taildir
        channels: [safe]
        positionFile: /var/lib/sluice/failover/positions.json
        filegroups: {f1: '/var/log/app/.*\.log'}
    channels:
      safe: {type: file}
    sinks:
      first: {type: file_roll, channel: safe, sink: {directory: /mnt/disk1/sluice}}
      second: {type: file_roll, channel: safe, sink: {directory: /mnt/disk2/sluice}}
    sinkgroups:
      disks:
        sinks: [first, second]
        processor: {type: failover, priority: {first: 10, second: 5}, maxpenalty: 10000}
