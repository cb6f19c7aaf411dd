#!/usr/bin/env bash
# Builds a release into dist/: archives, deb, rpm and checksums. It needs Go, Git and
# GoReleaser 2. The same commit and the same versions of these give the same bytes.
#
#   packaging/release.sh [FLAG...]   flags go to goreleaser release
#
#   PLATFORMS  builds only these, such as linux_amd64,darwin_arm64
#   PUBLISH=1  also uploads to GitHub; HEAD must have a tag vX.Y.Z
#
# A commit without such a tag gives a snapshot, whose version ends in the commit's time.
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022
export CGO_ENABLED=0 TZ=UTC
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH

flags=()
if tag=$(git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null); then
  export VERSION=${tag#v} GORELEASER_CURRENT_TAG=$tag
elif [ -n "${PUBLISH:-}" ]; then
  echo "release.sh: PUBLISH needs a tag such as v0.1.0 on HEAD" >&2 && exit 2
else
  flags+=(--snapshot)
  next=$(sed -n 's/^const devVersion = "\(.*\)"$/\1/p' cmd/sluice/version.go)
  export VERSION=${VERSION:-$next.$SOURCE_DATE_EPOCH}
fi
[ -n "${PUBLISH:-}" ] || flags+=(--skip=publish)

# The files that go with the binary.
files=dist/files
rm -rf dist
mkdir -p $files/completions
go build -trimpath -ldflags "-s -w -X main.version=$VERSION" -o dist/sluice ./cmd/sluice
dist/sluice generate man $files/man
gzip -9n $files/man/*
dist/sluice completion bash >$files/completions/sluice.bash
dist/sluice completion zsh >$files/completions/_sluice
dist/sluice completion fish >$files/completions/sluice.fish
# The unit's first lines explain how to install it by hand.
dist/sluice generate systemd | sed -e '1,/^# Settings/{/^# Settings/!d;}' -e 's|/usr/local/bin/|/usr/bin/|' >$files/sluice.service
packaging/licenses.sh >$files/THIRD_PARTY_LICENSES
rm dist/sluice

# GoReleaser has no flag for the platforms of a release.
sed "${PLATFORMS:+s/targets: .*/targets: [$PLATFORMS]/}" packaging/goreleaser.yaml >dist/goreleaser.yaml
goreleaser release --config dist/goreleaser.yaml "${flags[@]}" "$@"
