#!/usr/bin/env bash
# Builds a whole release from a clone of HEAD, and checks that each file is for its platform.
# The binary for the other Linux architecture runs under QEMU. Those for macOS are not run.
# shellcheck source=packaging/test/lib.sh
. "$(dirname "$0")/lib.sh"
declare -A machine=([amd64]=x86_64 [arm64]=aarch64)
other=arm64
[ "$(go env GOARCH)" = amd64 ] || other=amd64
need goreleaser rpm dpkg-deb "qemu-${machine[$other]}"

step "build"
git clone --quiet . "$work/clone"
"$work/clone/packaging/release.sh" --timeout 2h
DIST=$work/clone/dist/release
(cd "$DIST" && sha256sum --check checksums.txt)
cd "$work"

step "the archives differ only in the binary"
for platform in {linux,darwin}_{amd64,arm64}; do
  mkdir "$platform"
  tar -xzf "$(one "*_$platform.tar.gz")" --strip-components=1 -C "$platform"
  says "GOOS=${platform%_*}\$" go version -m "$platform/sluice"
  says "GOARCH=${platform#*_}\$" go version -m "$platform/sluice"
  diff --recursive --exclude=sluice linux_amd64 "$platform"
  for module in $(go version -m "$platform/sluice" | awk '$1 == "dep" { print $2 "@" $3 }'); do
    grep -qF "======== $module: " "$platform/THIRD_PARTY_LICENSES" || fail "THIRD_PARTY_LICENSES for $platform lacks $module"
  done
done

step "each package has its archive's binary"
for arch in amd64 arm64; do
  deb=$(one "*_$arch.deb") rpm=$(one "*_$arch.rpm")
  says "^$arch\$" dpkg-deb --field "$deb" Architecture
  dpkg-deb --fsys-tarfile "$deb" | tar -xO ./usr/bin/sluice | cmp - "linux_$arch/sluice"
  says "^${machine[$arch]}\$" rpm -qp --qf '%{ARCH}' "$rpm"
  says "^/usr/bin/sluice $(sha256sum <"linux_$arch/sluice" | cut -d' ' -f1)\$" rpm -qp --qf '[%{FILENAMES} %{FILEDIGESTS}\n]' "$rpm"
done

step "the demo on $other"
says 'lost 0 duplicates 0' env HOME="$work" timeout 10m "qemu-${machine[$other]}" "linux_$other/sluice" demo --seconds 10 --rate 100 --kill-every 4
