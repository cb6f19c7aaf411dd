#!/usr/bin/env bash
# Builds this machine's part of a release twice, from clones of HEAD in two places, and
# checks it. The second build is left in DIST, if that is set, for package.sh and edge.sh.
# shellcheck source=packaging/test/lib.sh
. "$(dirname "$0")/lib.sh"
need goreleaser actionlint rpm dpkg-deb

step "the configurations"
goreleaser check packaging/goreleaser.yaml
actionlint .github/workflows/*.yml

step "two builds give the same bytes"
for mask in 022 077; do
  (umask $mask && git clone --quiet . "$work/clone$mask" && PLATFORMS=linux_$(go env GOARCH) "$work/clone$mask/packaging/release.sh")
done
diff "$work"/clone{022,077}/dist/release/checksums.txt
cp -r "$work/clone077/dist/release" "${DIST:=$work/release}"
(cd "$DIST" && sha256sum --check checksums.txt)

step "the archive runs outside the checkout"
commit=$(git rev-parse HEAD)
mkdir "$work/archive" && cd "$work/archive"
tar -xzf "$(one '*.tar.gz')" --strip-components=1
says "^sluice [0-9][^ ]+ $commit " ./sluice --version
says 'CGO_ENABLED=0' go version -m sluice
says 'lost 0 duplicates 0' env -i HOME="$PWD" ./sluice demo --seconds 3
ls LICENSE completions/{sluice.bash,_sluice,sluice.fish} man/man1/sluice{,-topic-create}.1.gz

step "the rpm has the deb's files, and scripts"
files() { grep -v -e '/$' -e /zsh/ -e '^/etc/sluice$' | sort; }
diff <(rpm -qlp "$(one '*.rpm')" | files) <(dpkg-deb --fsys-tarfile "$(one '*.deb')" | tar -t | cut -c2- | files)
says '^/etc/sluice/sluice.yaml cn root:sluice -rw-r-----$' rpm -qp --qf '[%{FILENAMES} %{FILEFLAGS:fflags} %{FILEUSERNAME}:%{FILEGROUPNAME} %{FILEMODES:perms}\n]' "$(one '*.rpm')"
says 'useradd --system' rpm -qp --scripts "$(one '*.rpm')"
