# Sink groups.
topology: ../failover.conf
tests:
  - name: the second disk gets nothing while the first works
    given:
      - events: &lines [one, two, three]
    expect:
      - {sink: first, events: *lines}
      - {sink: second, events: []}
      - {sink: [left, right], events: *lines}

  - name: the second disk takes over when the first fails
    load: {duration: 4s}
    faults:
      - {at: 1s, fault: fail-sink, sink: first, for: 2s}
    expect: {lost: 0, duplicates: 0, recovery: 30s}
