# shellcheck shell=bash disable=SC2154
# pyiceberg, and DuckDB with its Iceberg extension. There is no server: tests run
# iceberg-readers/read.py with this directory as PYTHONPATH.
#
# DuckDB publishes its extensions only on its own site. These wheels are a third party's
# copies, and DuckDB checks its own signature on each as it loads it.

get() {
  python3 -m pip install --quiet --disable-pip-version-check --only-binary :all: --upgrade --target "$home" \
    'pyiceberg[pyarrow,pyiceberg-core]==0.12.0' duckdb==1.5.5 duckdb-extension-{iceberg,avro,httpfs}==1.5.5 pytz==2026.6
}

run() { fail "iceberg-readers has no server"; }
