# shellcheck shell=bash disable=SC2154
# ActiveMQ from Debian's packages, unpacked and not installed. It keeps messages in memory.
# Server: activemq. Values: openwire (a tcp:// URL) and stomp (an address). A JMS client needs the jars in $home/client.

get() {
  (
    cd "$home" || exit
    # The version is the distribution's: its archive keeps only the current one.
    apt-get -qq download libactivemq-java libactivemq-protobuf-java libhawtbuf-java libgeronimo-jms-1.1-spec-java \
      libgeronimo-j2ee-management-1.1-spec-java libgeronimo-annotation-1.3-spec-java \
      libjackson2-core-java libjackson2-databind-java libjackson2-annotations-java libslf4j-java
    for package in *.deb; do dpkg-deb -x "$package" root; done
    mkdir -p client server
    cp root/usr/share/java/{activemq-client,hawtbuf,geronimo-jms_1.1_spec,geronimo-j2ee-management-1.1-spec}.jar client
    cp root/usr/share/java/{activemq-{broker,stomp,openwire-legacy},jackson-{core,databind,annotations},slf4j-{api,simple}}.jar server
    rm -r root ./*.deb
  )
}

run() {
  local openwire stomp
  openwire=$(free_port) stomp=$(free_port)
  serve activemq java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -cp "$home/client/*:$home/server/*" \
    "$here/activemq/Broker.java" "tcp://127.0.0.1:$openwire" "stomp://127.0.0.1:$stomp"
  await activemq grep -q 'Apache ActiveMQ .* started' activemq.log
  ready openwire="tcp://127.0.0.1:$openwire" stomp="127.0.0.1:$stomp"
}
