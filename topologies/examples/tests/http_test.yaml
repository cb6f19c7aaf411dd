# A selector, and a source that acknowledges.
topology: ../http.conf
tests:
  - name: the header shop selects the sink
    given:
      - source: json
        events:
          - {body: one, headers: {shop: berlin}}
          - {body: two, headers: {shop: paris}}
          - three
    expect:
      - sink: berlin
        events:
          - {body: one, headers: {id: {regex: ^shop-}}}
      - sink: other
        events: [two, three]

  - name: what got a 200 survives a node kill
    load: {source: json, duration: 3s, headers: {shop: berlin}}
    faults:
      - {at: 1s, fault: kill-node, for: 500ms}
    # The sender repeats a request that got no answer.
    expect: {sinks: [berlin], lost: 0, duplicates: 100, recovery: 30s}
