# confluent-kafka-python with its serializers, and protoc. There is no server: tests run
# python3 with this directory as PYTHONPATH.

get() {
  python3 -m pip install --quiet --disable-pip-version-check --no-compile --prefer-binary --upgrade --target "$home" \
    'confluent-kafka[avro,json,protobuf,schemaregistry]==2.16.2' grpcio-tools==1.86.1 pytest==9.2.0 pytest-asyncio==1.5.0 pytest-timeout==2.4.0 trivup==0.12.2
}

run() { fail "confluent-python has no server"; }
