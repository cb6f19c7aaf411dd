"""Usage: compare_iceberg.py DIR CATALOG_URL CREDENTIAL READER...

Waits until a plain SELECT * of each Iceberg table gives DIR/TABLE.jsonl, which PostgreSQL has written.
A reader is duckdb, pyiceberg, or spark for the rows that it has left in DIR/spark/TOPIC.
"""
import sys
from pathlib import Path

import pyarrow.parquet as pq

import postgres

sys.path.append(str(Path(__file__).parents[2] / "peers" / "iceberg-readers"))
import read

DIR, CATALOG, READERS = sys.argv[1], sys.argv[2:4], sys.argv[4:]


def select_all(reader, topic):
    name = "default." + topic.replace(".", "_")
    if reader == "duckdb":
        return read.connect_duckdb(*CATALOG).sql(f"from rest.{name}").to_arrow_table()
    if reader == "pyiceberg":
        return read.load_table(name, *CATALOG).scan().to_arrow()
    return pq.read_table(Path(DIR, "spark", topic))


def compare(topic):
    for reader in READERS:
        db, types = postgres.connect(DIR, topic)
        rows = select_all(reader, topic)
        db.register("lake", rows)
        unknown = ", null::text as _unknown" if topic.startswith("json.") and "_unknown" not in rows.column_names else ""
        db.sql(f"create view latest as select *{unknown} from lake")
        count = postgres.check_latest(db, f"{topic} in {reader}", types)
    print(f"{topic}: {count} rows of {len(types)} columns are equal in {READERS}")


postgres.eventually(compare, ("orders", "carts", "articles", "accounts"), Exception)  # a table may not exist yet
