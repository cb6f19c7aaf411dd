"""Reads a table with Spark, if SPARK is the command of e2e/peers/spark/Sql.java as a JSON list."""
import functools
import json
import os
import subprocess
import tempfile
from pathlib import Path

import pyarrow.parquet as pq

COMMAND = json.loads(os.environ.get("SPARK", "null"))


class SparkError(Exception):
    pass


@functools.cache
def session():
    return subprocess.Popen(COMMAND, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, encoding="utf-8")


def sql(statement):
    print(statement, file=session().stdin, flush=True)
    lines = []
    while (line := session().stdout.readline()) != "\n":
        if not line:
            raise SparkError("Spark has ended")
        lines.append(line)
    if lines and lines[-1].startswith("!"):
        raise SparkError(lines[-1][1:])
    return [json.loads(line) for line in lines]


def query(files):
    """Returns what Spark has read, which it hands over as Parquet."""
    folder = Path(files[0]).parent
    sql(f"CREATE OR REPLACE TEMPORARY VIEW lake USING parquet OPTIONS (path '{folder}', mergeSchema 'true')")
    with tempfile.TemporaryDirectory() as out:
        sql(f"INSERT OVERWRITE DIRECTORY '{out}/rows' USING parquet SELECT * FROM lake")
        return pq.read_table(f"{out}/rows", use_threads=False)
