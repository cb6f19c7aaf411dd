#!/usr/bin/env bash
# Builds host.jar from src. The same sources and JDK give the same bytes.
# It needs JDK 17 and Flume's jars: e2e/peers/peers.sh get flume.
set -euo pipefail
export LC_ALL=C TZ=UTC
cd "$(dirname "$0")"

lib=${SLUICE_PEERS:?set SLUICE_PEERS, and run: e2e/peers/peers.sh get flume}/flume/lib
api=$(printf '%s:' "$lib"/{flume-ng-core,flume-ng-sdk,flume-ng-configuration,flume-ng-config-filter-api,slf4j-api,javax.servlet-api}-[0-9]*.jar)
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT

mapfile -t files < <(find src -type f | sort)
mapfile -t sources < <(find src -name '*.java' | sort)
javac -J-XX:TieredStopAtLevel=1 --release 8 -Xlint:all,-options -Werror -proc:none -encoding UTF-8 -g:source,lines \
  -cp "${api%:}" -d "$out" "${sources[@]}"
cp src/*.properties "$out"
# TestHostIsBuiltFromItsSource compares these with the files.
sha256sum "${files[@]}" >"$out/SOURCES"

jar=$PWD/host.jar
cd "$out"
mapfile -t entries < <(find . -type f | cut -c3- | sort)
rm -f "$jar"
jar --create --no-manifest --date=2020-01-01T00:00:00Z --file "$jar" "${entries[@]}"
