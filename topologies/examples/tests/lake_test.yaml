# A topic in the place of a source.
topology: ../lake.yaml
tests:
  - name: a record lands in the partition of its day
    given:
      - topic: orders
        events:
          - {key: ann, body: &order '{"id":1,"customer":"ann","total":9.99}'}
    expect:
      - topic: orders
        events:
          - {key: ann, body: *order}
      - sink: s3
        events:
          - {body: *order, path: 's3a://lake/orders/day=????-??-??/*.parquet'}
