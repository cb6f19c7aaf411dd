"""Usage: compare.py DIR MANUAL

Waits until the manual's query for the current rows of DIR/lake gives DIR/TABLE.jsonl, which PostgreSQL has written.
"""
import glob
import re
import sys
from pathlib import Path

import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.parquet as pq

import postgres

DIR = sys.argv[1]
QUERY = re.search(r"current rows.*?```text(.*?)```", Path(sys.argv[2]).read_text("utf-8"), re.DOTALL)[1]


def compare(topic):
    db, types = postgres.connect(DIR, topic)
    files = sorted(glob.glob(f"{DIR}/lake/{topic}/*/*.parquet"))
    assert files, f"{topic} has no files"
    db.sql(f"create view lake as from read_parquet({files}, union_by_name = true)")
    db.sql(f"create view latest as {QUERY}")
    assert db.sql("select min(year) from lake").fetchall()[0][0] >= 2025, f"{topic} has rows in {sorted({Path(f).parent.name for f in files})}"
    moved = db.sql("select count(*) from (select id from lake group by id having count(distinct _partition) > 1)").fetchall()[0][0]
    assert moved or "coupon" not in types, f"{topic}: no key has moved to another partition"
    assert topic.startswith("json.") or "_unknown" not in db.table("lake").columns, f"{topic} has values without a column"
    rows = postgres.check_latest(db, topic, types)
    assert db.sql("select bool_and((_source->>'table') = ?) from latest", params=[topic.split(".")[-1]]).fetchall() == [(True,)]

    schema = pa.unify_schemas([pq.read_schema(file) for file in files], promote_options="permissive")
    operations = dict(db.sql("select _op, count(*) from lake group by 1 order by 1").fetchall())
    assert ds.dataset(files, schema).to_table().num_rows == sum(operations.values())
    print(f"{topic}: {rows} rows of {len(types)} columns are equal, after {operations}")


postgres.eventually(compare, ("orders", "carts"))
