# shellcheck shell=bash disable=SC2154
# Apache Spark with Iceberg. There is no server: a test runs SQL in a local session.

get() { jars "$here/spark/pom.xml" "$home/jars"; }

run() { fail "spark has no server"; }
