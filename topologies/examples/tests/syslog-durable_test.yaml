# The faults of syslog-memory_test.yaml, after the changes that its report advises.
topology: syslog-durable.conf
tests:
  - name: a node kill loses nothing
    seed: 1
    load: {source: r1, rate: 500, duration: 3s}
    faults:
      - {at: 500ms, fault: fail-sink, sink: k1, for: 1500ms}
      - {at: 1500ms, fault: kill-node, for: 500ms}
    expect: {lost: 0, duplicates: 0, order: per-key, recovery: 30s}
