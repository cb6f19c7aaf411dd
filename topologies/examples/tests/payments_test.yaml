topology: payments.yaml
tests:
  - name: only payments reach the lake
    given:
      - {topic: incoming, schema: price, events: ['{"cents": 1}']}
      - {topic: incoming, events: [plain text]}
      - {topic: incoming, schema: payments-value, events: ['{"id": "a", "country": "NO", "price": {"cents": 5}}']}
    expect:
      - sink: lake
        events:
          - {body: '{"id":"a","country":"NO","price":{"cents":5}}', path: country=NO/*}
      - deadLetters: copy
        events:
          - {body: '{"cents":1}', code: schema, reason: {regex: not a version of subject payments-value}}
          - {body: plain text, code: schema, reason: {regex: no schema id}}
