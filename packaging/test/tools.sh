#!/usr/bin/env bash
# tools.sh DIR: installs what the tests of this folder need, as far as it can: Debian's
# packages as root, and the others into DIR/bin. A test that lacks a tool is skipped.
set -euo pipefail
dir=${1:?usage: tools.sh DIR}
PATH=$PATH:$dir/bin
have() { for tool; do command -v "$tool" >/dev/null || return; done; }
have_packages() { have podman buildah runc debootstrap rpm ip iptables containerd dnsmasq busybox jq qemu-aarch64 && [ -f /usr/share/java/zookeeper.jar ]; }

if ! have_packages && have apt-get && [ "$(id -u)" = 0 ]; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
    podman buildah runc netavark aardvark-dns iptables iproute2 debootstrap rpm \
    containerd containernetworking-plugins dnsmasq-base busybox-static jq libzookeeper-java qemu-user
fi
if ! have goreleaser actionlint helm kubelet && have micromamba; then
  micromamba create -y -q -p "$dir" -c conda-forge goreleaser actionlint etcd kubernetes-helm kubernetes-{server,client,node}=1.34
fi
# Testcontainers needs a newer Node.js than Debian 12 has.
if [ ! -x "$dir/node/bin/node" ] && have micromamba; then
  micromamba create -y -q -p "$dir/node" -c conda-forge nodejs=22
fi
# Debian 12's podman-compose mangles ${VAR-} and ignores profiles.
if ! have podman-compose && have python3 && python3 -m venv "$dir/venv"; then
  "$dir/venv/bin/pip" install -q podman-compose==1.6.0
  mkdir -p "$dir/bin" && ln -sf ../venv/bin/podman-compose "$dir/bin/"
fi
