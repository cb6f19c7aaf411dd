"""Usage: main.py BROKERS REGISTRY DIR SEED COUNT lake|iceberg

Writes the histories of COUNT seeds from SEED on, and checks their lakes or Iceberg tables in DIR/lake. A history is a topic
with the versions of its schema and its records. After each third of the records it prints how many it has
sent, and waits for a line, so that the caller can restart the node. Failures go to stderr.
"""
import random
import sys
import traceback
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import SchemaRegistryClient, SchemaRegistryError, header_schema_id_serializer, topic_subject_name_strategy
from confluent_kafka.serialization import MessageField, SerializationContext

import oracle
import readers
import spark
from format_avro import Avro
from format_json import JSON
from format_protobuf import Protobuf

FORMATS, PARTS, MAX_CHANGES = [Avro, Protobuf, JSON], 3, 16


class History:
    def __init__(self, seed, registry, target):
        self.seed, self.rng = seed, random.Random(seed)
        self.sink = self.rng.choice(["plain", "plain", "tuned" if target == "lake" else "maintained"])
        self.topic = f"{self.sink}-{seed}"
        self.format = FORMATS[seed % len(FORMATS)](self.rng, self.topic, registry)
        self.versions, self.values, self.records, self.log = [], [], [], []

    def draw_versions(self):
        level = self.rng.choice(["BACKWARD", "BACKWARD", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FULL"])
        self.format.registry.set_compatibility(self.topic + "-value", level)
        self.format.begin()
        self.register()
        wanted = self.rng.randint(2, 8)
        for _ in range(MAX_CHANGES):
            if len(self.versions) == wanted:
                break
            self.format.change()
            try:
                self.register()
            except SchemaRegistryError as e:
                if e.http_status_code != 409:
                    raise
                self.format.root = self.versions[-1][0]
        for root, _ in self.versions:  # again, now that all promotions are known
            self.format.root = root
            self.format.accept()

    def register(self):
        conf = {"subject.name.strategy": topic_subject_name_strategy}
        if self.rng.random() < 0.2:
            conf["schema.id.serializer"] = header_schema_id_serializer
        text, serialize = self.format.serializer(conf)
        serialize(self.format.draw(self.format.root), self.context())
        self.format.accept()
        self.log.append(f"version {len(self.versions)}: {text}")
        self.versions.append((self.format.root, serialize))

    def context(self):
        return SerializationContext(self.topic, MessageField.VALUE, [])

    def draw_records(self):
        order = [i for i in range(len(self.versions)) if self.rng.random() < 0.8] or [0]
        if self.rng.random() < 0.25:
            self.rng.shuffle(order)
        for at, newest in enumerate(order):
            for version in [newest] * self.rng.randint(1, 4) + self.rng.choices(order[: at + 1], k=3):
                root, serialize = self.versions[version]
                value, context = self.format.draw(root), self.context()
                self.log.append(f"row {len(self.values)}, version {version}: {value}")
                self.values.append(value)
                self.records.append({"value": serialize(value, context), "headers": context.headers})

    def check_iceberg(self, lake):
        import iceberg  # only its peer has pyiceberg

        oracle.check_rows(self.values, iceberg.check(lake / self.topic.replace("-", "_"), self.rng), strict=True)

    def check_lake(self, lake):
        files = sorted(map(str, (lake / self.topic).rglob("*.parquet")))
        rows = readers.read_each(files)
        strict = self.sink == "plain"
        oracle.check_rows(self.values, rows, strict)
        readers.check_columns(rows, strict)
        readers.check_queries(files, rows, {"region": "north"} if self.sink == "tuned" else {}, strict)
        if self.sink == "tuned" and not all("_unknown" in row for row, _ in rows):
            raise readers.Mismatch("a file lacks _unknown, despite unknownFields: keep")


def passing(histories, directory, step):
    """Returns those that pass the step, and reports the others."""
    passed = []
    for history in histories:
        try:
            step(history)
            passed.append(history)
        except Exception as e:  # noqa: BLE001 - a reader that fails is a result too
            (directory / f"{history.seed}.txt").write_text("\n".join(history.log) + "\n", "utf-8")
            problem = e if isinstance(e, readers.Mismatch) else f"{e!r}, in {traceback.extract_tb(e.__traceback__)[-1]}"
            print(f"seed {history.seed} ({type(history.format).__name__}): {problem!s:.3000}", file=sys.stderr)
    return passed


def produce(conf, histories, part):
    producer, results = Producer(conf | {"enable.idempotence": True}), []
    for h in histories:
        for record in h.records[len(h.records) * part // PARTS : len(h.records) * (part + 1) // PARTS]:
            producer.produce(h.topic, **record, on_delivery=lambda error, _: results.append(error))
    assert producer.flush(60) == 0 and not any(results), results
    return len(results)


def create_topics(conf, histories):
    admin = AdminClient(conf)
    for created in admin.create_topics([NewTopic(h.topic, 1, config={"schema.payload.validation": "true"}) for h in histories]).values():
        created.result()


def main(brokers, url, directory, first, count, target):
    registry, conf = SchemaRegistryClient({"url": url}), {"bootstrap.servers": brokers, "log_level": 3}
    registry.set_compatibility(level="NONE")  # an imported type is judged as a part of what imports it
    histories = [History(seed, registry, target) for seed in range(first, first + count)]
    create_topics(conf, histories)
    for step in (History.draw_versions, History.draw_records):
        histories = passing(histories, directory, step)
    for part in range(PARTS):
        print(produce(conf, histories, part), flush=True)
        input()
    if spark.COMMAND:
        spark.COMMAND.append(f"lake={directory}/lake")
    check = {"lake": History.check_lake, "iceberg": History.check_iceberg}[target]
    histories = passing(histories, directory, lambda h: check(h, directory / "lake"))
    for workaround, tables in readers.workarounds.items():
        print(f"in {tables} of {count} tables, {workaround}", file=sys.stderr)
    return len(histories) < count


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2], Path(sys.argv[3]), int(sys.argv[4]), int(sys.argv[5]), sys.argv[6]))
