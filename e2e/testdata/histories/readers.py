"""Reads a table file by file, and checks that one query of DuckDB, pyarrow or Spark gives the same."""
import math
from collections import Counter
from dataclasses import dataclass, field
from itertools import pairwise

import duckdb
import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.parquet as pq

import spark
from values import DAY, UNITS

KINDS = {
    "record": pa.types.is_struct, "map": pa.types.is_map, "list": lambda t: isinstance(t, pa.ListType | pa.LargeListType),
    "bool": pa.types.is_boolean, "integer": pa.types.is_integer, "real": pa.types.is_floating, "decimal": pa.types.is_decimal,
    "string": lambda t: str(t).endswith("string"), "date": pa.types.is_date, "time": pa.types.is_time, "timestamp": pa.types.is_timestamp,
    "bytes": lambda t: "binary" in str(t),
}
NUMBERS = ("integer", "decimal", "real")
TIMES = {str(t): t for t in [pa.time32("ms"), pa.time64("us"), *(pa.timestamp(unit, tz) for unit in ("ms", "us", "ns") for tz in (None, "UTC"))]}
ITEMS = "[]"
workarounds = Counter()  # how many tables a reader could not take in the usual way


class Mismatch(Exception):
    pass


@dataclass
class Column:
    kind: str
    type: pa.DataType = None
    id: int = None
    children: dict = field(default_factory=dict)  # by name, or ITEMS

    def __str__(self):
        return self.kind if self.kind in ("record", "list", "map", "json") else str(self.type)

    def leaf(self):
        return self.children[ITEMS].leaf() if ITEMS in self.children else self

    def as_json(self):
        """Takes a column of text for one of JSON: the files do not tell them apart."""
        if ITEMS in self.children:
            return Column(self.kind, children={ITEMS: self.children[ITEMS].as_json()})
        return Column("json") if self.kind == "string" else self

    def as_time(self, written):
        """Takes a column of a strict lake for one of the type that it stands for, if it has that type's form."""
        if ITEMS in self.children:
            items = self.children[ITEMS].as_time(written)
            return items and Column(self.kind, children={ITEMS: items})
        is_text = pa.types.is_time(written) or written.unit == "ns"
        return column_of(written) if self.type == (pa.string() if is_text else pa.timestamp("us", written.tz)) else None

    def walk(self, path=()):
        for name, child in self.children.items():
            yield (*path, name), child
            yield from child.walk((*path, name))


def column_of(t, metadata=None):
    column = Column(next(kind for kind, test in KINDS.items() if test(t)), t, (metadata or {}).get(b"PARQUET:field_id"))
    if column.kind == "record":
        column.children = {f.name: column_of(f.type, f.metadata) for f in t}
    elif column.kind in ("list", "map"):
        items = t.value_field if column.kind == "list" else t.item_field
        column.children = {ITEMS: column_of(items.type, items.metadata)}
    return column


def unit_of(t):
    return DAY if pa.types.is_date(t) else UNITS[t.unit]


def cells(array):
    """Is like to_pylist, but gives times in nanoseconds: Python's own types cannot hold them all."""
    t = array.type
    if pa.types.is_temporal(t):
        counts, infinity = array.view(f"int{t.bit_width}").to_pylist(), 2 ** (t.bit_width - 1) - 1
        return [n and n * (math.inf if abs(n) == infinity else unit_of(t)) for n in counts]
    if not pa.types.is_nested(t):
        return array.to_pylist()
    if pa.types.is_struct(t):
        names = [f.name for f in t]
        found = [dict(zip(names, row, strict=True)) for row in zip(*map(cells, array.flatten()), strict=True)]
    else:
        items = cells(array.values)
        found = [items[start:end] for start, end in pairwise(array.offsets.to_pylist())]
        if pa.types.is_map(t):
            found = [unique([tuple(entry.values()) for entry in entries]) for entries in found]
    return [cell if valid else None for cell, valid in zip(found, array.is_valid().to_pylist(), strict=True)]


def unique(pairs):
    if len(dict(pairs)) < len(pairs):
        raise Mismatch(f"a key is repeated in {pairs}")
    return dict(pairs)


def rows_of(table):
    column = column_of(pa.struct(table.schema))
    return [(row, column) for batch in table.to_batches() for row in cells(batch.to_struct_array())]


def by_offset(rows):
    return sorted(rows, key=lambda pair: pair[0]["_offset"])


def read_each(files):
    """Returns each row with the columns of its file, by offset."""
    return by_offset(pair for file in files for pair in rows_of(pq.ParquetFile(file).read(use_threads=False)))


def check_strict(columns):
    """Checks for what Spark or Iceberg would refuse or misread."""
    for path, c in columns.items():
        refused = c.kind == "time" or (c.kind == "timestamp" and c.type.unit != "us")
        if c.id or refused or not (path[-1] == ITEMS or path[-1].isidentifier()):
            raise Mismatch(f"a strict lake has the column {path}, of type {c} with id {c.id}")


def check_columns(rows, strict):
    """Checks that a column has one type and field id in all files that have it."""
    before = {}
    for file in {id(column): column for _, column in rows}.values():
        columns = dict(file.walk())
        ids = [column.id for column in columns.values()]
        if strict:
            check_strict(columns)
        elif None in ids or len(set(ids)) < len(ids):
            raise Mismatch(f"field ids are missing or repeated: {dict(zip(columns, ids, strict=True))}")
        for path, new in columns.items():
            old = before.setdefault(path, new)
            if new.id != old.id or str(new) != str(old):
                raise Mismatch(f"column {path} was {old} with id {old.id}, and is now {new} with id {new.id}")


def same(a, b):
    if isinstance(a, float) and isinstance(b, float):
        return repr(a) == repr(b)  # NaN and -0.0
    return a == b and isinstance(a, bool) == isinstance(b, bool)


def compare(stored, read, column, path):
    """Compares a cell of a file with what a query of all files has made of it."""
    if stored is None or read is None:
        equal = stored is read
    elif column.kind == "record":
        equal = stored.keys() <= read.keys()
        for name, child in column.children.items():
            compare(stored.get(name), read[name], child, f"{path}.{name}")
    elif column.children:
        stored, read = (dict(enumerate(c)) if isinstance(c, list) else c for c in (stored, read))
        if equal := stored.keys() == read.keys():
            for key in stored:
                compare(stored[key], read[key], column.children[ITEMS], f"{path}.{key}")
    else:
        equal = same(stored, read)
    if not equal:
        raise Mismatch(f"{path} is {read!r} ({column}), and its file has {stored!r}")


def sql(query):
    with duckdb.connect(config={"threads": 1, "autoinstall_known_extensions": False}) as db:
        return db.sql(query).to_arrow_table()


def query_duckdb(files):
    try:
        return sql(f"from read_parquet({files}, union_by_name = true)")
    except duckdb.InternalException as e:  # 2.0.1, if a struct with nulls gains a struct; also in files that pyarrow wrote
        if "requires a flat vector" not in str(e):
            raise
    workarounds["DuckDB needed UNION ALL BY NAME"] += 1
    return sql(" union all by name ".join(f"from '{file}'" for file in files))


def query_pyarrow(files):
    parts = [ds.dataset(file, partitioning="hive") for file in files]
    schema = pa.unify_schemas([part.schema for part in parts], promote_options="permissive")
    return ds.dataset(files, schema, partitioning="hive").to_table(use_threads=False)


def check_queries(files, rows, folders, strict):
    for query in [query_duckdb, query_pyarrow] + ([spark.query] if strict and spark.COMMAND else []):
        for (stored, _), (read, column) in zip(rows, by_offset(rows_of(query(files))), strict=True):
            compare(folders | stored, read, column, f"{query.__name__}: row {stored['_offset']}")
