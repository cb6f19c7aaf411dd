# shellcheck shell=bash disable=SC2154
# OpenTelemetry's Python SDK with its OTLP/HTTP exporter and protobuf classes. There is no
# server: tests run $home/env/bin/python.

get() {
  python3 -m venv "$home/env"
  "$home/env/bin/pip" -q install opentelemetry-sdk==1.45.2 opentelemetry-exporter-otlp-proto-http==1.45.2
}

run() { fail "otel has no server"; }
