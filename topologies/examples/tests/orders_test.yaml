# A topic in the place of a sink.
topology: ../orders.yaml
tests:
  - name: lines become records of orders
    given:
      - events: [order 1, order 2]
    expect:
      - topic: orders
        order: any # it has six partitions
        events:
          - {body: order 1, topic: orders}
          - {body: order 2}
      - topic: orders.latest
        events: []
