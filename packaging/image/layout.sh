#!/bin/sh
# layout.sh ROOT: adds the project's other files to ROOT, which holds the binary as ROOT/sluice.
set -eu
project=$(cd "$(dirname "$0")/../.." && pwd)
cd "$1"
umask 022

mkdir -p usr/lib usr/share/licenses/sluice
cp -r "$project/packaging/image/files" usr/lib/sluice
cp "$project/LICENSE" usr/share/licenses/sluice/
"$project/packaging/licenses.sh" >usr/share/licenses/sluice/THIRD_PARTY_LICENSES
chmod -R a+rX usr
