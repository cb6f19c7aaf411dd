"""Usage: compare.py DIR

Waits until the last row of each key in DIR/lake equals DIR/TABLE.jsonl, which PostgreSQL has written.
"""
import glob
import json
import sys
import time
from pathlib import Path

import duckdb
import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.parquet as pq

DIR, PATIENCE_SECONDS = sys.argv[1], 60
TYPES = {
    "id": "integer", "customer": "varchar", "quantity": "integer", "small": "integer", "paid": "boolean", "state": "varchar",
    "price": "decimal(10,2)", "rate": "decimal(38,18)", "weight": "float", "distance": "double", "due": "date", "seen": "timestamp",
    "placed": "timestamp", "shipped": "timestamp with time zone", "opens": "time", "closes": "time", "token": "varchar", "photo": "blob",
    "details": "varchar", "sizes": "integer[]", "holidays": "date[]", "legacy": "varchar", "total": "decimal(6,2)",
}
ALTERED_TYPES = TYPES | {"coupon": "varchar", "returned": "date", "quantity": "bigint", "price": "decimal(20,4)"}


def text(column, value):
    """Returns what DuckDB casts to the column's type."""
    if value is not None and column == "photo":
        return "".join(f"\\x{byte:02x}" for byte in bytes.fromhex(value[2:]))
    return value if value is None or isinstance(value, str) else json.dumps(value)


def compare(topic, table):
    rows = [json.loads(line, parse_float=str) for line in Path(f"{DIR}/{table}.jsonl").read_text("utf-8").splitlines()]
    types = {column: (ALTERED_TYPES if "coupon" in rows[0] else TYPES)[column] for column in rows[0]}
    files = sorted(glob.glob(f"{DIR}/lake/{topic}/*.parquet"))
    assert files, f"{topic} has no files"
    db = duckdb.connect(config={"autoinstall_known_extensions": False})
    db.register("source", pa.table({column: pa.array([text(column, row[column]) for row in rows], pa.string()) for column in types}))
    db.sql(f"create view changes as from read_parquet({files}, union_by_name = true)")
    db.sql("""create view latest as from changes where _offset > (select coalesce(max(_offset), -1) from changes where _op = 't')
        qualify _offset = max(_offset) over (partition by id) and _op != 'd'""")
    found = {column: kind.lower() for column, kind, *_ in db.sql("describe latest").fetchall()}
    assert "_unknown" not in found, f"{topic} has values without a column: {db.sql('select distinct _unknown from changes').fetchall()}"
    for column, kind in types.items():
        assert found.get(column) == kind, f"{topic}: {column} is {found.get(column)}, want {kind}"
        wrong = db.sql(f"""select l.id, l.{column}::text, s.{column} from latest l full join source s on l.id = s.id::int
            where l.{column} is distinct from s.{column}::{kind}""").fetchall()
        assert not wrong, f"{topic}: {column} differs (id, lake, table): {wrong}"
    assert db.sql("select count(*), bool_and((_source->>'table') = ?) from latest", params=[table]).fetchall() == [(len(rows), True)]

    schema = pa.unify_schemas([pq.read_schema(file) for file in files], promote_options="permissive")
    operations = dict(db.sql("select _op, count(*) from changes group by 1 order by 1").fetchall())
    assert ds.dataset(files, schema).to_table().num_rows == sum(operations.values())
    print(f"{topic}: {len(rows)} rows of {len(types)} columns are equal, after {operations}")


deadline = time.monotonic() + PATIENCE_SECONDS
for connector in ("connect", "registry"):
    for name in ("orders", "carts"):
        while True:
            try:
                compare(f"{connector}.public.{name}", name)
                break
            except AssertionError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(2)
