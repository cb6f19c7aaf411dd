"""Usage: compare.py DIR MANUAL

Waits until the manual's query for the current rows of DIR/lake gives DIR/TABLE.jsonl, which PostgreSQL has written.
"""
import glob
import json
import re
import sys
import time
from pathlib import Path

import duckdb
import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.parquet as pq

DIR, PATIENCE_SECONDS = sys.argv[1], 60
QUERY = re.search(r"current rows.*?```text(.*?)```", Path(sys.argv[2]).read_text("utf-8"), re.DOTALL)[1]
TYPES = {
    "id": "integer", "customer": "varchar", "quantity": "integer", "small": "integer", "paid": "boolean", "state": "varchar",
    "price": "decimal(10,2)", "rate": "decimal(38,18)", "weight": "float", "distance": "double", "due": "date", "seen": "timestamp",
    "placed": "timestamp", "shipped": "timestamp with time zone", "opens": "time", "closes": "time", "token": "varchar", "photo": "blob",
    "details": "varchar", "sizes": "integer[]", "holidays": "date[]", "legacy": "varchar", "total": "decimal(6,2)",
    "note": "varchar", "created": "timestamp with time zone",
}
ALTERED_TYPES = TYPES | {"coupon": "varchar", "returned": "date", "quantity": "bigint", "price": "decimal(20,4)"}


def text(column, value):
    """Returns what DuckDB casts to the column's type."""
    if value is not None and column == "photo":
        return "".join(f"\\x{byte:02x}" for byte in bytes.fromhex(value[2:]))
    return value if value is None or isinstance(value, str) else json.dumps(value)


def schemaless_value(column, kind):
    """Returns the SQL for a column's value in JSON without a schema, where Debezium adds Z to every date and time."""
    if kind == "blob":
        return f"from_base64(l.{column})"
    if kind in ("date", "date[]", "time", "timestamp"):  # Debezium has numbers of its own for infinity, and 00:00 for 24:00
        return f"if(l.customer like '%infinity', s.{column}, replace(l.{column}::text, 'Z', ''))"
    return f"coalesce(l._unknown->>'{column}', l.{column}::text)"


def compare(topic, table):
    rows = [json.loads(line, parse_float=str) for line in Path(f"{DIR}/{table}.jsonl").read_text("utf-8").splitlines()]
    types = {column: (ALTERED_TYPES if "coupon" in rows[0] else TYPES)[column] for column in rows[0]}
    if topic.startswith("registry."):  # Apicurio's converter, which stands in for Confluent's, always sends the default for NULL
        types.pop("note", None)
    files = sorted(glob.glob(f"{DIR}/lake/{topic}/*/*.parquet"))
    assert files, f"{topic} has no files"
    db = duckdb.connect(config={"autoinstall_known_extensions": False})
    db.sql("set timezone = 'UTC'")
    db.register("source", pa.table({column: pa.array([text(column, row[column]) for row in rows], pa.string()) for column in types}))
    db.sql(f"create view lake as from read_parquet({files}, union_by_name = true)")
    db.sql(f"create view latest as {QUERY}")
    assert db.sql("select min(year) from lake").fetchall()[0][0] >= 2025, f"{topic} has rows in {sorted({Path(f).parent.name for f in files})}"
    moved = db.sql("select count(*) from (select id from lake group by id having count(distinct _partition) > 1)").fetchall()[0][0]
    assert moved or "coupon" not in types, f"{topic}: no key has moved to another partition"
    found = {column: kind.lower() for column, kind, *_ in db.sql("describe latest").fetchall()}
    schemaless = topic.startswith("json.")
    assert schemaless or "_unknown" not in found, f"{topic} has values without a column: {db.sql('select distinct _unknown from lake').fetchall()}"
    for column, kind in types.items():
        assert schemaless or found.get(column) == ("varchar" if kind == "time" else kind), f"{topic}: {column} is {found.get(column)}, want {kind}"
        read = schemaless_value(column, kind) if schemaless else f"l.{column}"
        wrong = db.sql(f"""select l.id, {read}::text, s.{column} from latest l full join source s on l.id = s.id::int
            where {read}::{kind} is distinct from s.{column}::{kind}""").fetchall()
        assert not wrong, f"{topic}: {column} differs (id, lake, table): {wrong}"
    assert db.sql("select count(*), bool_and((_source->>'table') = ?) from latest", params=[table]).fetchall() == [(len(rows), True)]

    schema = pa.unify_schemas([pq.read_schema(file) for file in files], promote_options="permissive")
    operations = dict(db.sql("select _op, count(*) from lake group by 1 order by 1").fetchall())
    assert ds.dataset(files, schema).to_table().num_rows == sum(operations.values())
    print(f"{topic}: {len(rows)} rows of {len(types)} columns are equal, after {operations}")


deadline = time.monotonic() + PATIENCE_SECONDS
for connector in ("connect", "registry", "json"):
    for name in ("orders", "carts"):
        while True:
            try:
                compare(f"{connector}.public.{name}", name)
                break
            except AssertionError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(2)
