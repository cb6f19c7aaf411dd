# shellcheck shell=bash disable=SC2154
# Sourced after lib.sh: boots a clean Debian with systemd, in which "inside COMMANDS" runs them.
# Its /files is $work/files, with the release's first.deb and first.rpm, and a next.deb to upgrade to.
# DEBIAN_ROOT is where the root is kept between tests, to save the debootstrap; it stays unchanged.
need debootstrap dpkg-deb
need_containers
need_release

step "boot Debian"
: "${DEBIAN_ROOT:=$work/root}"
[ -L "$DEBIAN_ROOT/sbin/init" ] || debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus,rpm bookworm "$DEBIAN_ROOT" >/dev/null
mkdir -m 755 "$work/files"
cp "$(one "*_$(go env GOARCH).deb")" "$work/files/first.deb"
cp "$(one "*_$(go env GOARCH).rpm")" "$work/files/first.rpm"
# The next release, with other default settings.
dpkg-deb --raw-extract "$work/files/first.deb" "$work/next"
sed -i 's/^Version: .*/&+1/' "$work/next/DEBIAN/control"
echo '# more' >>"$work/next/etc/sluice/sluice.yaml"
dpkg-deb -Znone --build "$work/next" "$work/files/next.deb"
# systemd needs these capabilities to set up the broker's sandbox.
podman run --detach --name debian --network none --systemd always --cap-add SYS_ADMIN,SYS_PTRACE \
  --volume "$work/files:/files:ro" --rootfs "$DEBIAN_ROOT:O" /sbin/init
inside() { podman exec debian timeout 120 bash -ec "$1"; }
trap 'podman exec debian journalctl --no-pager --lines 30 --unit "sluice*" >&2; echo "$0:$LINENO: failed" >&2' ERR
eventually inside 'systemctl is-system-running | grep -E "running|degraded"'
