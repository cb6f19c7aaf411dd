"""OpenTelemetry's SDK as sender, and its protobuf classes as receiver.

usage: otlp_peer.py SOURCE_PORT RECEIVER_PORT

Logs go to SOURCE_PORT, and what comes back at RECEIVER_PORT must equal what the SDK
encoded. The receiver answers its first request with 429.
"""

import base64
import gzip
import json
import logging
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

from google.protobuf import json_format
from opentelemetry import trace
from opentelemetry._logs import SeverityNumber
from opentelemetry.exporter.otlp.proto.common._log_encoder import encode_logs
from opentelemetry.exporter.otlp.proto.http import Compression
from opentelemetry.exporter.otlp.proto.http._log_exporter import OTLPLogExporter
from opentelemetry.proto.collector.logs.v1.logs_service_pb2 import ExportLogsServiceRequest
from opentelemetry.sdk._logs import LoggerProvider
from opentelemetry.sdk._logs.export import BatchLogRecordProcessor
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider

COUNT = 1500
sent, received, complete = [], [], threading.Event()


def flatten(request):
    return [
        (r.resource, r.schema_url, s.scope, s.schema_url, record)
        for r in request.resource_logs
        for s in r.scope_logs
        for record in s.log_records
    ]


def from_json(data):
    def hex_ids(fields):  # OTLP's one departure from protobuf's JSON
        for name in ("traceId", "spanId"):
            if name in fields:
                fields[name] = base64.b64encode(bytes.fromhex(fields[name])).decode()
        return fields

    return json_format.ParseDict(json.loads(data, object_hook=hex_ids), ExportLogsServiceRequest())


class Receiver(BaseHTTPRequestHandler):
    throttled = False

    def do_POST(self):
        data = gzip.decompress(self.rfile.read(int(self.headers["Content-Length"])))
        is_json = self.headers["Content-Type"] == "application/json"
        if Receiver.throttled:
            received.extend(flatten(from_json(data) if is_json else ExportLogsServiceRequest.FromString(data)))
        self.send_response(200 if Receiver.throttled else 429)
        self.send_header("Retry-After", "1")
        self.send_header("Content-Length", "0")
        self.end_headers()
        Receiver.throttled = True
        if len(received) >= COUNT:
            complete.set()

    def log_message(self, *_):
        pass


class Exporter(OTLPLogExporter):
    def export(self, batch):
        sent.extend(flatten(encode_logs(batch)))
        return super().export(batch)


logging.basicConfig()
server = HTTPServer(("127.0.0.1", int(sys.argv[2])), Receiver)
threading.Thread(target=server.serve_forever, daemon=True).start()

provider = LoggerProvider(resource=Resource.create({"service.name": "shop", "replica": 3}, "resource-schema"))
exporter = Exporter(f"http://127.0.0.1:{sys.argv[1]}/v1/logs", headers={"Authorization": "Bearer t0ken"}, compression=Compression.Gzip, timeout=60)
provider.add_log_record_processor(BatchLogRecordProcessor(exporter))
logger = provider.get_logger("checkout", "1.2", "scope-schema", {"beta": True})
bodies = ["世界\n", {"a": [1, 2.0, "x"], "$b": {"c": b"\xff"}}, b"\x00", -7, 0.5, False, ""]
with trace.use_span(TracerProvider().get_tracer("t").start_span("s")):
    for i in range(COUNT):
        logger.emit(
            timestamp=1767323045123456789 + i, severity_number=SeverityNumber.WARN2, severity_text="warn", event_name="paid",
            body=bodies[i % len(bodies)], attributes={"i": i, "timestamp": "noon", "tags": ["a", "b"], "ratio": 1.0},
        )
provider.shutdown()

if not complete.wait(60) or len(sent) != COUNT:
    sys.exit(f"sent {len(sent)} log records, received {len(received)}")
for want, got in zip(sent, received, strict=True):
    if want != got:
        sys.exit(f"sent\n{want}\nreceived\n{got}")
print(f"{len(received)} log records came back unchanged")
