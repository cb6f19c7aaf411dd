#!/bin/sh
# shellcheck shell=bash
# It relies on sh being bash, as in Confluent's image.
set -e
cub kafka-ready -b kafka:29092 1 90
for topic in {orders,payments}; do
  kafka-topics --bootstrap-server kafka:29092 --create --if-not-exists -topic "$topic" --partitions 2
done
