apiVersion: v2
name: sluice
description: A Kafka-compatible cluster that also runs Flume's pipelines, and a collector of pod logs
type: application
version: 0.1.0
kubeVersion: ">=1.30.0-0"
