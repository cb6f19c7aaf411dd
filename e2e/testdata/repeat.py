"""What e2e/java/Repeat.java does, with librdkafka.

usage: repeat.py HOST:PORT TOPIC
"""

import sys

from confluent_kafka import KafkaException, Producer


def write(producer: Producer, topic: str, value: str) -> None:
    producer.begin_transaction()
    for partition in producer.list_topics(topic).topics[topic].partitions:
        producer.produce(topic, value, partition=partition)
    producer.flush()


def main(servers: str, topic: str) -> None:
    producer = Producer({"bootstrap.servers": servers, "transactional.id": topic, "transaction.timeout.ms": 600_000})
    producer.init_transactions()
    write(producer, topic, "partial")
    print("written", flush=True)
    sys.stdin.read()
    try:
        producer.commit_transaction()
    except KafkaException as e:
        if not e.args[0].txn_requires_abort():
            raise
        producer.abort_transaction()
        write(producer, topic, "whole")
        producer.commit_transaction()


if __name__ == "__main__":
    main(*sys.argv[1:])
