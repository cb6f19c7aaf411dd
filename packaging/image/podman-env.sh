# shellcheck shell=bash
# Sourced as ". podman-env.sh DIR": podman and buildah then keep their images, containers
# and networks in DIR, and need neither a daemon nor systemd. On Debian they need
#
#   apt-get install buildah podman runc netavark aardvark-dns iptables
#
# Without systemd nothing runs health checks by itself: use "podman healthcheck run NAME".
mkdir -p "${1:?name a directory}"
podman_dir=$(cd "$1" && pwd)
export CONTAINERS_CONF=$podman_dir/containers.conf CONTAINERS_STORAGE_CONF=$podman_dir/storage.conf

# Podman's own limits may exceed what a nested container is allowed.
cat >"$CONTAINERS_CONF" <<EOF
[containers]
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
tmp_dir = "$podman_dir/tmp"
[network]
network_backend = "netavark"
network_config_dir = "$podman_dir/net"
EOF

# STORAGE_DRIVER=vfs is slower, and works where overlay mounts do not.
cat >"$CONTAINERS_STORAGE_CONF" <<EOF
[storage]
driver = "${STORAGE_DRIVER:-overlay}"
graphroot = "$podman_dir/storage"
runroot = "$podman_dir/run"
EOF
