# Disks that go bad under a replicated topic.
topology: damage.yaml
nodes: 3
timeout: 1m
tests:
  - name: a corrupt record and a stalled disk lose nothing
    load: {duration: 4s}
    faults:
      - {at: 1s, fault: corrupt-record, topic: orders, offset: 0} # on the leader
      - {at: 2s, fault: stall-disk, for: 1s}
    expect: {lost: 0, recovery: 1m}
