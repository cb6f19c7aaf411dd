"""Writes the files of TestFilesOfOtherWritersAreRead into the current directory. It needs the peer iceberg-readers."""
import datetime as dt
from decimal import Decimal

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq


def field(number, kind, name=None):
    return pa.field(name or f"f{number}", kind, metadata={"PARQUET:field_id": str(number)})


def row(i):
    time = dt.datetime(1969, 12, 31, 23, 59, i % 60, tzinfo=dt.UTC)
    values = [i * i - 100, f"text {i % 50}", i % 3 == 0, i + 0.5, Decimal(f"-{i}.25"), time, [[], [1, None], [-i]][i % 3]]
    return {f"f{n + 1}": v for n, v in enumerate(values) if i % 7}


kinds = [pa.int32(), pa.string(), pa.bool_(), pa.float32(), pa.decimal128(9, 2), pa.timestamp("ns", "UTC"),
         pa.list_(field(9, pa.int32(), "element"))]
table = pa.Table.from_pylist([row(i) for i in range(300)], pa.schema(field(n + 1, kind) for n, kind in enumerate(kinds)))
pages = {"row_group_size": 200, "data_page_size": 100, "write_batch_size": 64, "store_schema": False, "write_statistics": False}
delta = {"f1": "DELTA_BINARY_PACKED", "f2": "DELTA_BYTE_ARRAY", "f3": "RLE", "f4": "BYTE_STREAM_SPLIT", "f5": "DELTA_BYTE_ARRAY",
         "f6": "DELTA_BINARY_PACKED"}

pq.write_table(table, "dictionary-snappy.parquet", compression="snappy", store_decimal_as_integer=True, **pages)
pq.write_table(table, "v2-dictionary-gzip.parquet", compression="gzip", data_page_version="2.0", write_page_checksum=True, **pages)
pq.write_table(table, "v2-delta.parquet", compression="none", data_page_version="2.0", use_dictionary=False, column_encoding=delta, **pages)
pq.write_table(table, "plain-lz4.parquet", compression="lz4", use_dictionary=False, column_encoding={"f2": "DELTA_LENGTH_BYTE_ARRAY"}, **pages)
for version in ("v1", "v2"):
    ids = "{f1: 1, f2: 2, f3: 3, f4: 4, f5: 5, f6: 6, f7: {__duckdb_field_id: 7, element: 9}}"
    duckdb.sql(f"COPY (FROM \"table\") TO 'duckdb-{version}-zstd.parquet' (FIELD_IDS {ids}, COMPRESSION zstd, PARQUET_VERSION {version})")
