# shellcheck shell=bash disable=SC2154
# Joni, the regular expression engine of Logstash's grok filter. There is no server.

get() { jars "$here/grok/pom.xml" "$home/jars"; }

run() { fail "grok has no server"; }
