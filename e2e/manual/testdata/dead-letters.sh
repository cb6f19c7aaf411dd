# shellcheck shell=bash
# The setup of docs/pipelines/dead-letters.md.

make_cut_letters() {
  printf '%s\n' '{"order":3' '{"order":4' >in/more.log
  until [ "$(sluice dlq list r1 -o name | wc -l)" = 2 ]; do sleep 0.2; done
}

# make_letter leaves one letter for the page to purge, and checks at its end that none is left.
make_letter() {
  echo noise >in/noise.log
  until sluice dlq list r1 | grep noise; do sleep 0.2; done
  trap 'sluice encryption dead-letters data >left && [ ! -s left ] || exit 1' EXIT
}
