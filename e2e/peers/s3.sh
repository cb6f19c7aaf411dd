# shellcheck shell=bash disable=SC2154
# An S3 store: SeaweedFS in one process, the server "s3", with an empty bucket. rclone
# comes with it as an independent client.
#
# Values: endpoint, bucket, access_key, secret_key, and readonly_access_key and
# readonly_secret_key of a user who may only read.

get() {
  micromamba create -y -q -p "$home/env" -c conda-forge --override-channels seaweedfs=4.18 rclone=1.73.3
}

run() {
  local port
  port=$(free_port)
  mkdir data
  trap 'kill_servers; s3_remove_sockets' EXIT
  cat >s3.json <<JSON
{"identities": [
  {"name": "writer", "credentials": [{"accessKey": "sluice", "secretKey": "sluice-secret"}], "actions": ["Admin", "Read", "Write", "List"]},
  {"name": "reader", "credentials": [{"accessKey": "reader", "secretKey": "reader-secret"}], "actions": ["Read", "List"]}
]}
JSON
  serve s3 env HOME="$dir" WEED_MASTER_VOLUME_GROWTH_COPY_1=1 \
    "$home/env/bin/weed" -logtostderr server -dir=data -ip=127.0.0.1 -ip.bind=127.0.0.1 \
    -master.telemetry=false -master.volumeSizeLimitMB=1024 -master.electionTimeout=500ms -master.heartbeatInterval=100ms \
    -master.port="$(free_port)" -master.port.grpc="$(free_port)" \
    -volume.max=200 -volume.minFreeSpace=100MiB -volume.port="$(free_port)" -volume.port.grpc="$(free_port)" \
    -filer.localSocket=filer.sock -filer.port="$(free_port)" -filer.port.grpc="$(free_port)" \
    -s3 -s3.config=s3.json -s3.localSocket=s3.sock -s3.port="$port" -s3.port.grpc="$(free_port)" -s3.port.iceberg=0
  await s3 listening "$port"
  await s3 s3_request PUT "$port" lake
  # The first write allocates a volume. From then on the master holds writes back until it
  # has led for 15 s, which no flag shortens: the second write waits that out.
  await s3 s3_request PUT "$port" lake/.ready -d first
  await s3 s3_request PUT "$port" lake/.ready -d second
  s3_request DELETE "$port" lake/.ready
  ready endpoint="http://127.0.0.1:$port" bucket=lake access_key=sluice secret_key=sluice-secret \
    readonly_access_key=reader readonly_secret_key=reader-secret
}

# s3_request METHOD PORT PATH [CURL_ARGUMENT...]
s3_request() {
  curl -fsS --noproxy '*' -m 20 -X "$1" --aws-sigv4 aws:amz:us-east-1:s3 -u sluice:sluice-secret \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:4}" "http://127.0.0.1:$2/$3"
}

# SeaweedFS also serves gRPC on Unix sockets in /tmp, named after the ports.
s3_remove_sockets() {
  local port
  while read -r port; do rm -f /tmp/seaweedfs-*-grpc-"$port".sock; done <"$dir/ports"
}
