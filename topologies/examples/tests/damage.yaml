# A file into a topic that has a replica on each of three nodes.
version: 1
name: shop
topics:
  orders: {partitions: 1, replicas: 3}
agents:
  shop:
    sources:
      log:
        type: taildir
        channels: [disk]
        positionFile: /var/lib/sluice/shop/positions.json
        filegroups: {app: /var/log/app/.*\.log}
    channels:
      disk: {type: file}
    sinks:
      orders:
        type: kafka
        channel: disk
        kafka.bootstrap.servers: 127.0.0.1:9092
        kafka.topic: orders
