# This test fails, as it should: the report says how many events are lost, why, and
# which change prevents it. syslog-durable_test.yaml runs the same faults after that change.
topology: syslog-memory.conf
tests:
  - name: a node kill loses nothing
    seed: 1
    load: {source: r1, rate: 500, duration: 3s}
    faults:
      # The sink is down first, so that the kill finds events in the channel.
      - {at: 500ms, fault: fail-sink, sink: k1, for: 1500ms}
      - {at: 1500ms, fault: kill-node, for: 500ms}
    expect: {lost: 0}
