#!/usr/bin/env bash
# build.sh BINARY [default|jre]: builds one of the Dockerfile's images from a static
# binary, as localhost/sluice:latest or localhost/sluice:jre. It needs root, Go and buildah,
# but no daemon and no registry: debootstrap makes the base image, unless buildah has it.
set -euo pipefail
binary=$(realpath "${1:?usage: build.sh BINARY [default|jre]}")
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# import DIR NAME: makes an image of the folder.
import() {
  local container
  tar -C "$1" -cf "$work/root.tar" .
  container=$(buildah from scratch)
  buildah add -q "$container" "$work/root.tar" / >/dev/null
  buildah commit -q --rm "$container" "$2" >/dev/null
}

case ${2:-default} in
default) options=(--tag localhost/sluice:latest) ;;
jre) options=(--tag localhost/sluice:jre --target jre) ;;
*) echo "build.sh: no image $2; there are default and jre" >&2 && exit 2 ;;
esac

base=docker.io/library/$(sed -n 's/^FROM \(.*\) AS base$/\1/p' Dockerfile)
if ! buildah inspect --type image "$base" >/dev/null 2>&1; then
  suite=${base##*:}
  debootstrap --variant=minbase "${suite%-slim}" "$work/base" >/dev/null
  # What the slim image leaves out.
  rm -rf "$work"/base/var/{cache/apt,lib/apt/lists}/* "$work"/base/usr/share/{info,locale,man}/*
  find "$work/base/usr/share/doc" -type f ! -name copyright -delete
  import "$work/base" "$base"
fi

# What the Dockerfile's first stage would leave.
install -D -m 755 "$binary" "$work/build/out/sluice"
packaging/image/layout.sh "$work/build/out"
import "$work/build" localhost/sluice-build

{
  echo 'FROM localhost/sluice-build AS build'
  awk '/^FROM /{stage++} stage > 1' Dockerfile
} >"$work/Dockerfile"
# The OCI format has no health checks.
buildah build --quiet --pull-never --isolation chroot --layers --format docker "${options[@]}" --file "$work/Dockerfile" .
