"""Rows of all.avsc, each a function of its id.

rows.py print COUNT       prints them as JSON lines
rows.py check COUNT DIR   reads DIR with pyarrow and DuckDB, and expects each row once
rows.py java COUNT FILE   expects the same of the output of JavaRows.java
"""
import base64
import datetime as dt
import decimal
import glob
import json
import sys

decimal.getcontext().prec = 50
WHEN = dt.datetime(1969, 12, 31, 20)


def row(i):
    sign, at = (-1) ** i, WHEN + dt.timedelta(milliseconds=i * 1001)
    person = {"name": f"p{i % 50}", "tags": [f"t{n}" for n in range(i % 3)]}
    return {
        "id": i, "ok": i % 3 == 0, "small": None if i % 5 == 0 else sign * (i % 700), "ratio": i % 64 / 4,
        "score": None if i % 100 < 30 else sign * i / 7, "text": f'é "{i * 2654435761:x}"\n', "source": "web", "never": None,
        "blob": bytes([i % 256] * (i % 4)), "hash": (i % 2**24).to_bytes(3, "big"), "level": ["LOW", "HIGH"][i % 2],
        "born": dt.date(1900, 1, 1) + dt.timedelta(days=i % 60000), "opens": at.time(), "closes": at.replace(microsecond=i % 10**6).time(),
        "ms": at.replace(tzinfo=dt.UTC), "us": at.replace(microsecond=i % 10**6, tzinfo=dt.timezone(dt.timedelta(hours=2))),
        "ns": at, "wall": at,
        "d9": decimal.Decimal(sign * i).scaleb(-2), "d18": decimal.Decimal(sign * (10**18 - 1 - i)).scaleb(-4),
        "d38": decimal.Decimal(sign * (10**38 - 1 - i)).scaleb(-10),
        "grid": [[], [None], [[]], [[i, None], None, [1]]][i % 4], "owner": person if i % 7 else None,
        "roles": [{}, {"a": None}, {"a": person, "b": person}][i % 3],
    }


def text(v):
    return base64.b64encode(v).decode() if isinstance(v, bytes) else format(v, "f") if isinstance(v, decimal.Decimal) else v.isoformat()


ARROW = """int64; bool; int32; float; double; string; string; string; binary; fixed_size_binary[3]; string; date32[day]; time32[ms]; time64[us];
timestamp[ms, tz=UTC]; timestamp[us, tz=UTC]; timestamp[ns]; timestamp[ms]; decimal128(9, 2); decimal128(18, 4); decimal128(38, 10);
list<element: list<element: int32>>; struct<name: string not null, tags: list<element: string not null> not null>;
map<string, struct<name: string not null, tags: list<element: string not null> not null> ('roles')>"""
DUCKDB = """BIGINT; BOOLEAN; INTEGER; FLOAT; DOUBLE; VARCHAR; VARCHAR; VARCHAR; BLOB; BLOB; VARCHAR; DATE; TIME; TIME;
TIMESTAMP WITH TIME ZONE; TIMESTAMP WITH TIME ZONE; TIMESTAMP_NS; TIMESTAMP; DECIMAL(9,2); DECIMAL(18,4); DECIMAL(38,10);
INTEGER[][]; STRUCT("name" VARCHAR, tags VARCHAR[]); MAP(VARCHAR, STRUCT("name" VARCHAR, tags VARCHAR[]))"""


def compare(reader, types, want_types, rows, want):
    want_types = [t.strip() for t in want_types.split(";")]
    assert [str(t) for t in types][:len(want_types)] == want_types, f"{reader} has the types {types}"
    assert [r["id"] for r in rows] == [r["id"] for r in want], f"{reader} read {len(rows)} rows, not each of {len(want)} once"
    for got, r in zip(rows, want):
        assert got == r, f"{reader} differs in row {r['id']}: {[(k, got[k], r[k]) for k in r if got[k] != r[k]]}"


def check(count, folder):
    import duckdb
    import pyarrow.parquet as pq

    want = [row(i) | {"part": i % 3} for i in range(count)]
    table = pq.read_table(folder, page_checksum_verification=True)
    rows = sorted(table.to_pylist(), key=lambda r: r["id"])
    compare("pyarrow", table.schema.types, ARROW, [r | {"roles": dict(r["roles"])} for r in rows], want)

    db = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
    db.sql(f"create view t as from read_parquet('{folder}/*/*.parquet', hive_partitioning = true)")
    result = db.sql("from t order by id")
    compare("DuckDB", result.types, DUCKDB, [dict(zip(result.columns, r)) for r in result.fetchall()], want)

    # Both skip row groups by their statistics.
    for i in (1, count // 2, count - 1):
        for name in ("id", "text", "hash", "born", "us", "d9", "d18", "d38"):
            value = want[i][name]
            matches = sum(r[name] == value for r in want)
            assert db.execute(f'select count(*) from t where "{name}" = ?', [value]).fetchone()[0] == matches, f"DuckDB misses {name} = {value}"
            assert len(pq.read_table(folder, columns=["id"], filters=[(name, "=", value)])) == matches, f"pyarrow misses {name} = {value}"
    files = [pq.read_metadata(f) for f in glob.glob(folder + "/*/*.parquet")]
    print(len(files), "files,", sum(f.num_row_groups for f in files), "row groups,", {f.row_group(0).column(0).compression for f in files})


def stored(name, v):
    """The value without its logical type."""
    if isinstance(v, decimal.Decimal):
        n = int(v.scaleb(-v.as_tuple().exponent))
        return text(n.to_bytes(16, "big", signed=True)) if name == "d38" else n
    if isinstance(v, dt.time):
        v = dt.datetime.combine(dt.date(1970, 1, 1), v)
    if isinstance(v, dt.datetime):
        micros = (v - dt.datetime(1970, 1, 1, tzinfo=v.tzinfo and dt.UTC)) // dt.timedelta(microseconds=1)
        return micros * 1000 if name == "ns" else micros if name in ("us", "closes") else micros // 1000
    if isinstance(v, dt.date):
        return (v - dt.date(1970, 1, 1)).days
    return text(v) if isinstance(v, bytes) else v


if sys.argv[1] == "java":
    with open(sys.argv[3], "rb") as lines:
        rows = sorted(map(json.loads, lines), key=lambda r: r["id"])
    compare("parquet-java", [""], "", rows, [{k: stored(k, v) for k, v in row(i).items()} for i in range(int(sys.argv[2]))])
elif sys.argv[1] == "check":
    check(int(sys.argv[2]), sys.argv[3])
else:
    for i in range(int(sys.argv[2])):
        given = {k: v for k, v in row(i).items() if k not in ("source", "never")}
        print(json.dumps({"part": i % 3} | given, default=text))
