# DuckDB and pyarrow, which read the Parquet files. There is no server: tests run python3
# with this directory as PYTHONPATH.

get() {
  python3 -m pip install --quiet --disable-pip-version-check --only-binary :all: --upgrade --target "$home" \
    duckdb==2.0.1 pyarrow==27.0.0 pytz==2026.6
}

run() { fail "parquet-readers has no server"; }
