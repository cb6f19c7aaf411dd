# Three nodes. The seed chooses the nodes that the faults hit.
topology: ../cluster.yaml
nodes: 3
timeout: 1m
tests:
  - name: a partition and a node kill lose nothing
    load: {duration: 8s}
    faults:
      - {at: 1s, fault: partition, for: 2s}
      - {at: 4s, fault: kill-node, for: 2s}
    expect: {lost: 0, recovery: 1m}

  - name: a slow and lossy network loses nothing
    load: {duration: 5s}
    faults:
      - {at: 0s, fault: delay, delay: 20ms, jitter: 20ms, for: 4s}
      - {at: 1s, fault: drop, percent: 5, for: 2s}
    expect: {lost: 0}
