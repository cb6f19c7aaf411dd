# shellcheck shell=bash
echo num.partitions=5 >>/opt/bitnami/kafka/config/server.properties
kafka-topics.sh --bootstrap-server localhost:9092 --create --topic seeded &
