# Dead letters, and a load that passes the topology's filters.
topology: ../interceptors.conf
tests:
  - name: orders are masked, and what is not JSON is a dead letter
    given:
      - events:
          - '{"placed":"2026-01-31T12:00:00Z","total":250,"items":[{"sku":"A1"}],"mail":"ann@example.com"}'
          - '{"placed":"2026-01-31T12:00:01Z","total":0}'
          - not JSON
    expect:
      - sink: files
        events:
          - body: {regex: '"mail":"\*\*\*"'}
            headers: {sku: A1, size: large, timestamp: 1769860800000}
      - deadLetters: logs
        events:
          - {body: not JSON, code: invalid_json, reason: {regex: JSON}}
      - deadLetters: files
        events: []

  - name: every order arrives once while actors crash and the disk fills
    load:
      duration: 5s
      body: '{"order":"{{id}}","placed":"{{time}}","total":9.99}'
    faults:
      - {every: 1s, fault: kill-actor, for: 100ms}
      - {at: 2500ms, fault: fill-disk, for: 1s}
    expect: {lost: 0, duplicates: 0, order: per-key}
