"""Usage: serializers.py SLUICE DIR, with BROKERS and SR_URL set.

Confluent's serializers and sluice read each other's records of all three formats. Each schema
has a reference, and each topic validates payloads.
"""
import json
import os
import subprocess
import sys
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

BROKERS, URL = os.environ["BROKERS"], os.environ["SR_URL"]
ORDER = {"id": 7, "tags": {"a": "é"}, "customer": {"name": "Ada"}}


def registry():
    """Returns a client with an empty cache."""
    return SchemaRegistryClient({"url": URL})


def topic(*args, stdin=""):
    return subprocess.check_output([sys.argv[1], "topic", *args, "--bootstrap-server", BROKERS], input=stdin, encoding="utf-8")


def referring(kind, name, inner, outer):
    registry().register_schema(name, Schema(json.dumps(inner), kind))
    return Schema(json.dumps(outer), kind, [SchemaReference(name, name, 1)])


def round_trip(name, value, serializer, deserializer, *flags):
    topic("create", name, "-p", "1", "-c", "schema.payload.validation=true")
    producer, errors = Producer({"bootstrap.servers": BROKERS}), []
    for conf in ({}, {"schema.id.serializer": header_schema_id_serializer}, {"auto.register.schemas": False}):
        context = SerializationContext(name, MessageField.VALUE, [])
        producer.produce(name, serializer(conf)(value, context), headers=context.headers, on_delivery=lambda e, _: errors.append(e))
    producer.flush()
    producer.produce(name, b"plain", on_delivery=lambda e, _: errors.append(e.name()))
    producer.flush()
    assert errors == [None, None, None, "INVALID_RECORD"], (name, errors)

    topic("produce", name, "--schema-registry", URL, *flags, stdin="\n" + json.dumps(ORDER) + "\n \n")
    lines = topic("consume", name, "--exit", "--schema-registry", URL).splitlines()
    assert [json.loads(line) for line in lines] == [ORDER] * 4, (name, lines)
    consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": name})
    consumer.assign([TopicPartition(name, 0, 0)])
    read = [deserializer(m.value(), SerializationContext(name, MessageField.VALUE, m.headers())) for m in consumer.consume(4, 60)]
    consumer.close()
    assert read == [value] * 4, (name, read)


avro = referring("AVRO", "crm.Customer", {"type": "record", "name": "crm.Customer", "fields": [{"name": "name", "type": "string"}]}, {
    "type": "record", "name": "shop.Order",
    "fields": [{"name": "id", "type": "long"}, {"name": "tags", "type": {"type": "map", "values": "string"}}, {"name": "customer", "type": "crm.Customer"}],
})
round_trip("avro", ORDER, lambda conf: AvroSerializer(registry(), avro, conf=conf), AvroDeserializer(registry()))

plain = referring("JSON", "customer.json", {"type": "object", "required": ["name"]}, {
    "title": "Order", "type": "object", "properties": {"id": {"type": "integer"}, "customer": {"$ref": "customer.json"}},
})
round_trip("json", ORDER, lambda conf: JSONSerializer(plain, registry(), conf=conf), JSONDeserializer(None, schema_registry_client=registry()))

os.chdir(sys.argv[2])
sys.path.append(sys.argv[2])
Path("customer.proto").write_text('syntax = "proto3"; package crm; message Customer { string name = 1; }')
Path("order.proto").write_text("""syntax = "proto3"; package shop; import "customer.proto"; message First {}
    message Order { int64 id = 1; map<string, string> tags = 2; crm.Customer customer = 3; }""")
subprocess.check_call([sys.executable, "-m", "grpc_tools.protoc", "-I.", "--python_out=.", "customer.proto", "order.proto"])
from order_pb2 import Order

round_trip("protobuf", Order(**ORDER), lambda conf: ProtobufSerializer(Order, registry(), conf),
           ProtobufDeserializer(Order, schema_registry_client=registry()), "--message", "Order")
