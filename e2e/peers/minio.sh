# shellcheck shell=bash disable=SC2154
# A second S3 store: MinIO, the server "s3", with an empty bucket, and rclone as a client.
#
# Values: endpoint, bucket, access_key, secret_key. The bucket's policy lets anonymous
# clients put objects below open/, and do nothing else.

get() {
  micromamba create -y -q -p "$home/env" -c conda-forge --override-channels minio-server=2025.01.20.14.49.07 rclone=1.73.3
}

run() {
  local port
  port=$(free_port)
  mkdir data
  serve s3 env HOME="$dir" MINIO_ROOT_USER=sluice MINIO_ROOT_PASSWORD=sluice-secret MINIO_BROWSER=off MINIO_UPDATE=off MINIO_CI_CD=1 \
    "$home/env/bin/minio" server --quiet --address "127.0.0.1:$port" data
  await s3 listening "$port"
  await s3 minio_put "$port" lake
  minio_put "$port" 'lake?policy=' -d '{"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Principal": {"AWS": ["*"]}, "Action": ["s3:PutObject"], "Resource": ["arn:aws:s3:::lake/open/*"]}]}'
  ready endpoint="http://127.0.0.1:$port" bucket=lake access_key=sluice secret_key=sluice-secret
}

# minio_put PORT PATH [CURL_ARGUMENT...]
minio_put() {
  curl -fsS --noproxy '*' -m 20 -X PUT --aws-sigv4 aws:amz:us-east-1:s3 -u sluice:sluice-secret \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:3}" "http://127.0.0.1:$1/$2"
}
