# Settings of sluice.service. The keys are the flags of sluice serve: see man sluice-serve.
# Apply a change with: systemctl restart sluice
#
# Without settings, the node serves Kafka clients on 127.0.0.1:9092 and the console on
# 127.0.0.1:8484. To serve other machines, start with: sluice security init --help

# memory-limit: 2GiB
# broker-configs: log.retention.hours=72
# server-properties: /etc/kafka/server.properties
