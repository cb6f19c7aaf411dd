"""Checks an Iceberg table: its files, the history of its schema, and what each reader returns with and without filters."""
import functools
import math
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

import pyarrow.parquet as pq
from pyiceberg import expressions, types
from pyiceberg.expressions import literals
from pyiceberg.schema import index_by_id

import readers
import spark
from readers import Mismatch
from values import DAY, float32

sys.path.append(str(Path(__file__).parents[2] / "peers" / "iceberg-readers"))
import read

RECORD_COLUMNS = ("_key", "_topic_partition", "_timestamp")  # and _offset, which the oracle knows
FILTERED_COLUMNS = 5  # of a table, each of another type


def is_promotion(old, new):
    if isinstance(old, types.DecimalType) and isinstance(new, types.DecimalType):
        return new.scale == old.scale and new.precision > old.precision
    return (str(old), str(new)) in (("int", "long"), ("float", "double"))


def check_schemas(table):
    """Each schema keeps the names of the one before. A field keeps its id only if Iceberg allows its change."""
    before = {}
    for _, schema in sorted(table.schemas().items()):
        fields = {schema.find_column_name(id_): f for id_, f in index_by_id(schema).items()}
        for name, old in before.items():
            new = fields.get(name)
            if not new or (new.field_id == old.field_id) != has_type_or_promotion(old.field_type, new.field_type):
                raise Mismatch(f"schema {schema.schema_id} has made {new} of {old}")
        before = fields


def has_type_or_promotion(old, new):
    return (old == new or is_promotion(old, new)) if old.is_primitive else type(old) is type(new)


@functools.cache
def duckdb():
    return read.connect_duckdb()


def query_duckdb(directory, columns="*", condition="true"):
    return duckdb().sql(f"select {columns} from iceberg_scan('{directory}') where {condition}").to_arrow_table()


def query_spark(directory):
    with tempfile.TemporaryDirectory() as out:
        spark.sql(f"INSERT OVERWRITE DIRECTORY '{out}/rows' USING parquet SELECT * FROM lake.{directory.name}")
        return pq.read_table(f"{out}/rows", use_threads=False)


def as_in_pyiceberg(stored, got, column):
    """Returns a file's cell with what pyiceberg 0.12 makes of a null list or map of structs: an empty one."""
    if stored is None and got in ([], {}) and column.kind in ("list", "map") and column.children[readers.ITEMS].kind == "record":
        return got
    if stored is None or got is None or not column.children:
        return stored
    if column.kind == "record":
        return stored | {name: as_in_pyiceberg(stored.get(name), got[name], child) for name, child in column.children.items()}
    if column.kind == "map":
        return {key: as_in_pyiceberg(item, got.get(key), column.children[readers.ITEMS]) for key, item in stored.items()}
    return [as_in_pyiceberg(item, other, column.children[readers.ITEMS]) for item, other in zip(stored, got, strict=True)]


def literal(column, cell):
    """Returns a value for DuckDB, Spark and pyiceberg."""
    t = column.type
    match column.kind:
        case "string":
            return f"decode(from_hex('{cell.encode().hex()}'))", f"cast(x'{cell.encode().hex()}' as string)", cell
        case "bytes":
            return f"from_hex('{cell.hex()}')", f"x'{cell.hex()}'", cell
        case "date":
            return f"date '1970-01-01' + {cell // DAY}", f"date_from_unix_date({cell // DAY})", literals.DateLiteral(cell // DAY)
        case "timestamp":
            micros = cell // 1000
            return (f"make_timestamp{'tz' if t.tz else ''}({micros}::bigint)", f"cast(timestamp_micros({micros}) as timestamp_{'ltz' if t.tz else 'ntz'})",
                    literals.TimestampLiteral(micros))
        case "decimal":
            text = f"cast('{cell:f}' as decimal({t.precision}, {t.scale}))"
        case _:
            text = f"cast('{cell}' as { {'bool': 'boolean', 'int32': 'int', 'int64': 'bigint'}.get(str(t), t)})"
    return text, text, cell


def filters(path, column, cells, files):
    """Yields conditions for DuckDB, Spark and pyiceberg, each with a test of a cell. files has the offsets of each file."""
    names = ".".join(f'"{step}"' for step in path), ".".join(f"`{step}`" for step in path)
    name = ".".join(path)
    yield [f"{n} is null" for n in names], expressions.IsNull(name), lambda cell: cell is None
    yield [f"{n} is not null" for n in names], expressions.NotNull(name), lambda cell: cell is not None
    if column.kind == "real":
        yield [f"isnan({n})" for n in names], expressions.IsNaN(name), lambda cell: cell is not None and math.isnan(cell)
    # A wrong bound hides a file's smallest or largest value. Engines differ in whether -0.0 is 0.0, and have no literal for an infinite time.
    comparable = {at: c for at, c in cells.items() if c is not None and not (isinstance(c, float) and (math.isnan(c) or c == 0 or column.kind != "real"))}
    for value in {end(found) for offsets in files if (found := [comparable[at] for at in offsets if at in comparable]) for end in (min, max)}:
        *in_sql, in_python = literal(column, value)
        yield [f"{n} = {text}" for n, text in zip(names, in_sql, strict=True)], expressions.EqualTo(name, in_python), lambda cell, value=value: cell == value


def cell_at(row, path):
    return row if row is None or not path else cell_at(row[path[0]], path[1:])


def check_filters(directory, table, rows, files, rng):
    by_type = defaultdict(list)
    for path, column in rows[0][1].walk():
        if readers.ITEMS not in path and not column.children and path[0] not in RECORD_COLUMNS + ("_offset",):
            by_type[str(column)].append((path, column))
    for kind in rng.sample(sorted(by_type), min(len(by_type), FILTERED_COLUMNS)):
        path, column = rng.choice(by_type[kind])
        cells = {row["_offset"]: cell_at(row, path) for row, _ in rows}
        id_ = table.schema().find_field(".".join(path)).field_id
        was_float = any(id_ in s.field_ids and s.find_type(id_) == types.FloatType() for s in table.schemas().values())
        for (in_duckdb, in_spark), in_python, holds in filters(path, column, cells, files):
            found = {"DuckDB": query_duckdb(directory, "_offset", in_duckdb)["_offset"].to_pylist()}
            if not (was_float and "inf'" in in_duckdb):  # in a file of floats, pyiceberg takes that literal for out of range
                found["pyiceberg"] = table.scan(in_python, ("_offset",)).to_arrow()["_offset"].to_pylist()
            if spark.COMMAND:
                found["Spark"] = [row["_offset"] for row in spark.sql(f"SELECT _offset FROM lake.{directory.name} WHERE {in_spark}")]
            want = [at for at, cell in cells.items() if holds(cell)]
            if was_float and " = " in in_duckdb:  # in a file of floats, DuckDB 1.5 and pyiceberg 0.12 round the literal to a float
                rounded = float32(cells[want[0]])
                for reader in found.keys() - {"Spark"}:
                    found[reader] = [at for at in found[reader] if at in want or cells[at] != rounded]
            for reader, offsets in found.items():
                if sorted(offsets) != want:
                    raise Mismatch(f"{reader} finds the rows {sorted(offsets)} where {in_duckdb} ({column}), want {want}")


def check(directory, rng):
    """Returns each row with the columns of its file, as readers.read_each does, without those of the record."""
    table = read.load_table(str(directory))
    check_schemas(table)
    files = [task.file.file_path.removeprefix("file://") for task in table.scan().plan_files()]
    stored = readers.read_each(files)
    results = {"DuckDB": query_duckdb(directory), "pyiceberg": table.scan().to_arrow()}
    if spark.COMMAND:
        results["Spark"] = query_spark(directory)
    for reader, result in results.items():
        for (row, _), (got, column) in zip(stored, readers.by_offset(readers.rows_of(result)), strict=True):
            want = as_in_pyiceberg(row, got, column) if reader == "pyiceberg" else row
            readers.compare(want, got, column, f"{reader}: row {row['_offset']}")
    offsets = [pq.read_table(file, columns=["_offset"])["_offset"].to_pylist() for file in files]
    check_filters(directory, table, readers.by_offset(readers.rows_of(results["pyiceberg"])), offsets, rng)
    return [({name: cell for name, cell in row.items() if name not in RECORD_COLUMNS}, column) for row, column in stored]
