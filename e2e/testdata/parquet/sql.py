"""Runs each line of stdin in DuckDB, and answers as e2e/peers/spark/Sql.java does."""
import datetime as dt
import json
import sys

import duckdb


def text(v):
    if isinstance(v, dt.datetime):
        return "timestamp " + v.isoformat(timespec="microseconds").replace("+00:00", "Z")
    return "date " + dt.date.isoformat(v)


db = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
db.execute("SET TimeZone = 'UTC'")
for line in sys.stdin:
    try:
        result = db.sql(line)
        for row in result.fetchall() if result is not None else []:
            print(json.dumps(dict(zip(result.columns, row, strict=True)), default=text))
    except duckdb.Error as e:
        print("!" + " ".join(str(e).splitlines()))
    print(flush=True)
