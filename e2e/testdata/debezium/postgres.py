"""Compares the view "latest" of a DuckDB connection with the rows that PostgreSQL has written as JSON."""
import json
import time
from pathlib import Path

import duckdb
import pyarrow as pa

CONNECTORS, PATIENCE_SECONDS = ("connect", "registry", "json"), 60
TYPES = {
    "id": "integer", "customer": "varchar", "quantity": "integer", "small": "integer", "paid": "boolean", "state": "varchar",
    "price": "decimal(10,2)", "rate": "decimal(38,18)", "weight": "float", "distance": "double", "due": "date", "seen": "timestamp",
    "placed": "timestamp", "shipped": "timestamp with time zone", "opens": "time", "closes": "time", "token": "varchar", "photo": "blob",
    "details": "varchar", "sizes": "integer[]", "holidays": "date[]", "legacy": "varchar", "total": "decimal(6,2)",
    "note": "varchar", "story": "varchar", "created": "timestamp with time zone",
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


def connect(directory, topic):
    """Returns a connection in which PostgreSQL's rows are the table "source", and the types of its columns."""
    lines = Path(directory, topic.split(".")[-1] + ".jsonl").read_text("utf-8").splitlines()
    rows = [json.loads(line, parse_float=str) for line in lines]
    types = {column: (ALTERED_TYPES if "coupon" in rows[0] else TYPES)[column] for column in rows[0]}
    if topic.startswith("registry."):  # Apicurio's converter, which stands in for Confluent's, always sends the default for NULL
        types.pop("note", None)
    db = duckdb.connect(config={"autoinstall_known_extensions": False})
    db.sql("set timezone = 'UTC'")
    db.register("source", pa.table({column: pa.array([text(column, row[column]) for row in rows], pa.string()) for column in types}))
    return db, types


def check_latest(db, topic, types):
    """Returns the number of rows."""
    found = {column: kind.lower() for column, kind, *_ in db.sql("describe latest").fetchall()}
    schemaless = topic.startswith("json.")
    assert schemaless or "_unknown" not in found, f"{topic} has values without a column: {db.sql('select distinct _unknown from latest').fetchall()}"
    for column, kind in types.items():
        assert schemaless or found.get(column) == ("varchar" if kind == "time" else kind), f"{topic}: {column} is {found.get(column)}, want {kind}"
        read = schemaless_value(column, kind) if schemaless else f"l.{column}"
        wrong = db.sql(f"""select l.id, {read}::text, s.{column} from latest l full join source s on l.id = s.id::int
            where {read}::{kind} is distinct from s.{column}::{kind}""").fetchall()
        assert not wrong, f"{topic}: {column} differs (id, lake, table): {wrong!r:.2000}"
    [(got, want)] = db.sql("select (select count(*) from latest), (select count(*) from source)").fetchall()
    assert got == want, f"{topic} has {got} rows, want {want}"
    return got


def eventually(check, tables, errors=AssertionError):
    """Calls check for the topic of each connector and table, until it raises none of the errors."""
    for topic in (f"{connector}.public.{table}" for connector in CONNECTORS for table in tables):
        deadline = time.monotonic() + PATIENCE_SECONDS
        while True:
            try:
                check(topic)
                break
            except errors:
                if time.monotonic() > deadline:
                    raise
                time.sleep(1)
