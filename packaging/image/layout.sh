#!/bin/sh
# layout.sh ROOT: adds the other files of both images to ROOT, which holds the binary
# as ROOT/sluice. It needs root.
set -eu
project=$(cd "$(dirname "$0")/../.." && pwd)
cd "$1"
umask 022

# A new volume inherits the owner of the folder that it covers. Group 0 is that of a
# container that runs with --user UID. These are sluice's folders, then those of Apache's
# and Confluent's images, then Bitnami's.
install -d -m 1777 tmp
install -d -m 770 -o 65532 -g 0 var/lib/sluice data \
  var/lib/kafka var/lib/kafka/data tmp/kafka-logs tmp/kraft-combined-logs \
  bitnami bitnami/kafka bitnami/kafka/data
install -d -m 775 -o 65532 -g 0 etc/kafka etc/kafka/secrets mnt/shared/config opt/bitnami/kafka/config

# Kafka's tools, where health checks and scripts look for them.
links=$(mktemp -d)
./sluice install-links "$links" >/dev/null
mkdir -p usr/bin opt/kafka/bin
for link in "$links"/*; do
  ln -s /sluice "usr/bin/${link##*/}"
  ln -s /sluice "opt/kafka/bin/${link##*/}"
done
rm -r "$links"
ln -s /sluice usr/bin/sluice
ln -s ../../kafka/bin opt/bitnami/kafka/bin

mkdir -p usr/share/licenses/sluice
cp "$project/LICENSE" usr/share/licenses/sluice/
"$project/packaging/licenses.sh" >usr/share/licenses/sluice/THIRD_PARTY_LICENSES
