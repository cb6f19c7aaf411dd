# shellcheck shell=bash disable=SC2154
# Flume's morphline components with Kite's core commands, in $home/lib. There is no server.

get() {
  need flume
  jars "$here/morphline/pom.xml" "$home/lib"
}

run() { fail "morphline has no server"; }
