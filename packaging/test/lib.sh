# shellcheck shell=bash
# What the tests of this folder share. They run from the checkout's root, and report
# in go test's words, so that .ci/full lists their failures and skips.
set -Eeuo pipefail
test_name=packaging/$(basename "$0" .sh)
cd "$(dirname "$0")/../.."
work=${TEST_WORK:-$(mktemp -d)}
echo "=== RUN   $test_name"

finish() {
  local status=$? result=PASS
  set +e
  trap - ERR
  jobs -p | xargs -r kill
  [ $status = 0 ] || result=FAIL
  if [ -n "${podman_dir:-}" ] && command -v podman >/dev/null; then
    [ $status = 0 ] || podman ps --all --format '{{.Names}}' | xargs -rtn1 podman logs --tail 30
    podman rm --all --force --volumes --time 0 >/dev/null 2>&1
    podman network prune --force >/dev/null 2>&1
    podman volume prune --force >/dev/null 2>&1
    findmnt --list --noheadings --output TARGET | grep "^$work/" | sort -r | xargs -r umount
  fi
  rm -rf --one-file-system "$work"
  echo "--- ${skipped:-$result}: $test_name"
}
trap finish EXIT
# Without these, finish would see the status of the last command before the signal.
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM
trap 'echo "${BASH_SOURCE[0]}:$LINENO: failed: $BASH_COMMAND" >&2' ERR

skip() { echo "    ${0##*/}:${BASH_LINENO[-2]}: $*" && skipped=SKIP && exit 0; }
fail() { echo "$*" >&2 && exit 1; }
step() { printf '== %4ds  %s\n' "$SECONDS" "$*"; }

# need COMMAND...: skips the test without one of these.
need() {
  local tool
  for tool; do command -v "$tool" >/dev/null || skip "needs $tool"; done
}

# need_containers: podman works in a store of this test's own, or in PODMAN_DIR, of
# which only the images outlast the test.
need_containers() {
  [ "$(id -u)" = 0 ] || skip "needs root"
  need podman buildah runc
  # shellcheck source=packaging/image/podman-env.sh
  . packaging/image/podman-env.sh "${PODMAN_DIR:-$work/podman}"
}

# with_images NAME...: builds these images from SLUICE_BINARY, and starts the test again in
# a network namespace of its own, where every port is free.
with_images() {
  local name
  need debootstrap ip iptables unshare
  need_containers
  sluice=${SLUICE_BINARY:-}
  [ -x "$sluice" ] || skip "needs a static binary's absolute path in SLUICE_BINARY"
  if [ -z "${TEST_WORK:-}" ]; then
    for name; do packaging/image/build.sh "$sluice" "$name"; done
    TEST_WORK=$work exec unshare --net "packaging/test/${0##*/}"
  fi
  ip link set lo up
}

# says REGEXP COMMAND...: the command succeeds, and a line of its output matches.
says() {
  local want=$1 got
  shift
  got=$("$@" 2>&1) && grep -qE -- "$want" <<<"$got" && return
  echo "$*: printed \"$got\", want success and a match of $want" >&2
  return 1
}

# eventually COMMAND...: it succeeds within two minutes.
eventually() {
  local end=$((SECONDS + 120))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || { "$@"; return; }
    sleep 0.5
  done
}

# one PATTERN: the only file of the release that matches. DIST is where release.sh left it.
one() {
  local found
  mapfile -t found < <(compgen -G "${DIST:-$PWD/dist/release}/$1")
  [ ${#found[@]} = 1 ] || fail "${#found[@]} files of the release match $1, want 1"
  echo "${found[0]}"
}

need_release() { [ -f "${DIST:-dist/release}/checksums.txt" ] || skip "needs what packaging/release.sh builds"; }
