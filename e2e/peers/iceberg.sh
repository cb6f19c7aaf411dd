# shellcheck shell=bash disable=SC2154
# Iceberg's Java REST catalog over SQLite: the server "catalog". Its tables are in a local directory, unless
# ICEBERG_S3_ENDPOINT is that of a running minio peer. It then vends that store's keys with each table.
# With ICEBERG_CREDENTIAL=ID:SECRET it requires an OAuth2 token from URL/v1/oauth/tokens.
#
# Values: url, and warehouse, below which a table is at NAMESPACE/TABLE.

get() {
  jars "$here/iceberg/pom.xml" "$home/jars"
}

run() {
  local port warehouse=file://$dir/warehouse properties=()
  port=$(free_port)
  if [ -n "${ICEBERG_S3_ENDPOINT:-}" ]; then
    warehouse=s3://lake/warehouse
    properties=(io-impl=org.apache.iceberg.aws.s3.S3FileIO vend=true "s3.endpoint=$ICEBERG_S3_ENDPOINT" s3.path-style-access=true
      s3.access-key-id=sluice s3.secret-access-key=sluice-secret s3.region=us-east-1 client.region=us-east-1)
  fi
  serve catalog env AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null \
    java -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "-Djava.io.tmpdir=$dir" -cp "$home/jars/*" "$here/iceberg/Catalog.java" "$port" \
    "uri=jdbc:sqlite:$dir/catalog.db" clients=1 jdbc.schema-version=V1 "warehouse=$warehouse" "credential=${ICEBERG_CREDENTIAL:-}" "${properties[@]}"
  await catalog listening "$port"
  ready "url=http://127.0.0.1:$port" "warehouse=$warehouse"
}
