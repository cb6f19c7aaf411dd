"""Usage: read.py duckdb|pyiceberg [CATALOG_URL [ID:SECRET]]

Runs each line of stdin, and answers as ../spark/Sql.java does. For DuckDB a line is SQL, in which the catalog is
"rest". For pyiceberg it is TABLE [COLUMN,... [FILTER]], where TABLE is NAMESPACE.NAME in the catalog, or else
a directory. One on S3 needs the variables of peers.S3.Env.
"""
import base64
import datetime as dt
import importlib.util
import json
import os
import sys
from decimal import Decimal
from pathlib import Path

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
S3_ENDPOINT = os.environ.get("AWS_ENDPOINT_URL")


def connect_duckdb(url=None, credential=None):
    import duckdb

    db = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
    for name in ("httpfs", "avro", "iceberg"):
        package = Path(importlib.util.find_spec("duckdb_extension_" + name).submodule_search_locations[0])
        db.load_extension(str(next(package.rglob("*.duckdb_extension"))))
    db.execute("SET TimeZone = 'UTC'")
    if S3_ENDPOINT:
        db.execute(f"CREATE SECRET (TYPE s3, ENDPOINT '{S3_ENDPOINT.removeprefix('http://')}', USE_SSL false, URL_STYLE 'path', "
                   f"REGION 'us-east-1', KEY_ID '{os.environ['AWS_ACCESS_KEY_ID']}', SECRET '{os.environ['AWS_SECRET_ACCESS_KEY']}')")
    if url:
        login = "AUTHORIZATION_TYPE 'none'"
        if credential:
            login = "CLIENT_ID '{}', CLIENT_SECRET '{}', OAUTH2_SERVER_URI '{}/v1/oauth/tokens'".format(*credential.split(":"), url)
        db.execute(f"ATTACH '' AS rest (TYPE iceberg, ENDPOINT '{url}', {login})")
    return db


def load_table(name, url=None, credential=None):
    from pyiceberg.catalog.rest import RestCatalog
    from pyiceberg.table import StaticTable

    # Without a region, pyarrow asks Amazon for that of the bucket.
    properties = {"s3.region": "us-east-1", "py-io-impl": "pyiceberg.io.pyarrow.PyArrowFileIO"}
    if S3_ENDPOINT:
        properties |= {"s3.endpoint": S3_ENDPOINT, "s3.access-key-id": os.environ["AWS_ACCESS_KEY_ID"],
                       "s3.secret-access-key": os.environ["AWS_SECRET_ACCESS_KEY"]}
    if not url:
        return StaticTable.from_metadata(name, properties)
    if credential:
        properties |= {"credential": credential, "oauth2-server-uri": url + "/v1/oauth/tokens"}
    return RestCatalog("rest", uri=url, **properties).load_table(name)


def scan(catalog, name, columns="*", condition="true"):
    return load_table(name, *catalog).scan(condition, tuple(columns.split(","))).to_arrow().to_pylist(maps_as_pydicts="strict")


def as_json(v):
    """Writes values as Spark's to_json does. A decimal is a number with all the digits of its scale."""
    match v:
        case dict():
            return "{" + ", ".join(f"{json.dumps(str(name))}: {as_json(member)}" for name, member in v.items()) + "}"
        case list():
            return "[" + ", ".join(map(as_json, v)) + "]"
        case Decimal():
            return f"{v:f}"
        case dt.datetime():
            v = "timestamp " + v.isoformat(timespec="microseconds").replace("+00:00", "Z")
        case dt.date():
            v = "date " + v.isoformat()
        case bytes():
            v = base64.b64encode(v).decode()
    return json.dumps(v, default=str)


def main(reader, *catalog):
    db = connect_duckdb(*catalog) if reader == "duckdb" else None
    for line in sys.stdin:
        try:
            if db:
                result = db.sql(line)
                rows = [] if result is None else [dict(zip(result.columns, row, strict=True)) for row in result.fetchall()]
            else:
                rows = scan(catalog, *line.strip().split(" ", 2))
            for row in rows:
                print(as_json(row))
        except Exception as e:  # noqa: BLE001 - a reader that fails is an answer too
            print("!" + " ".join(repr(e).splitlines()))
        print(flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
