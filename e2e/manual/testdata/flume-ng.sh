# shellcheck shell=bash
# The setup of docs/start/flume-ng.md.

# check_flume_command_line runs a usual start script's line through the link, with a flume-env.sh.
check_flume_command_line() {
  mkdir links conf
  sluice install-links links
  echo 'JAVA_OPTS="-Xmx1g -Duser.timezone=Asia/Shanghai -Dsink=null"' >conf/flume-env.sh
  cat >flume.conf <<'END'
a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = seq
a1.sources.r1.channels = c1
a1.channels.c1.type = memory
a1.sinks.k1.type = ${sys:sink}
a1.sinks.k1.channel = c1
END
  links/flume-ng agent --conf conf --conf-file flume.conf -name a1 -Dflume.root.logger=INFO,console --dryrun | grep null
}
