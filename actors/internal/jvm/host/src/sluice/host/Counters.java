package sluice.host;

import java.util.Arrays;
import java.util.Collections;
import java.util.Map;
import java.util.TreeMap;
import javax.management.Attribute;
import javax.management.JMException;
import javax.management.MBeanAttributeInfo;
import javax.management.MBeanServer;
import javax.management.MBeanServerFactory;
import javax.management.ObjectName;

/** Sends sluice what Flume's monitoring would show: the MBeans of the domains org.apache.flume*. */
final class Counters {
  private static final long EVERY_MS = 1000;
  private static final int VALUES_MAX = 1000;
  private static final int NAME_MAX = 200;

  private final Link link;
  private Map<String, Map<String, String>> sent = new TreeMap<>();

  private Counters(Link link) {
    this.link = link;
  }

  static void install(Link link) {
    Thread thread = new Thread(new Counters(link)::loop, "sluice-counters");
    thread.setDaemon(true);
    thread.start();
  }

  private void loop() {
    while (true) {
      try {
        Thread.sleep(EVERY_MS);
        send(read());
      } catch (Exception | OutOfMemoryError e) {
        continue; // monitoring must not end the JVM
      }
    }
  }

  private void send(Map<String, Map<String, String>> groups) {
    if (groups.equals(sent)) {
      return;
    }
    Encoder out = new Encoder().putInt(groups.size());
    groups.forEach((group, values) -> {
      out.putString(group).putInt(values.size());
      values.forEach((name, value) -> out.putString(name).putString(value));
    });
    link.send(Link.COUNTERS, 0, 0, 0, out);
    sent = groups;
  }

  private static Map<String, Map<String, String>> read() throws JMException {
    Map<String, Map<String, String>> groups = new TreeMap<>();
    int room = VALUES_MAX;
    // Asking for the platform's server would create it, also for a plugin without counters.
    for (MBeanServer server : MBeanServerFactory.findMBeanServer(null)) {
      for (ObjectName bean : server.queryNames(new ObjectName("org.apache.flume*:*"), null)) {
        String group = bean.toString().substring(bean.toString().indexOf('=') + 1);
        Map<String, String> values = new TreeMap<>();
        for (Attribute attribute : attributes(server, bean)) {
          Object value = attribute.getValue();
          if (attribute.getName().equalsIgnoreCase("type")) {
            group = value + "." + group;
          } else if ((value instanceof Number || value instanceof Boolean) && values.size() < room) { // text may hold a secret
            values.put(cut(attribute.getName()).replaceAll("\\W", "_"), cut(value.toString()));
          }
        }
        if (!values.isEmpty()) {
          groups.put(cut(group).replaceAll("[^\\pL\\pN\\p{Punct} ]", "_"), values);
          room -= values.size();
        }
      }
    }
    return groups;
  }

  private static Iterable<Attribute> attributes(MBeanServer server, ObjectName bean) {
    try {
      MBeanAttributeInfo[] infos = server.getMBeanInfo(bean).getAttributes();
      return server.getAttributes(bean, Arrays.stream(infos).map(MBeanAttributeInfo::getName).toArray(String[]::new)).asList();
    } catch (JMException | RuntimeException goneOrBroken) {
      return Collections.emptyList();
    }
  }

  private static String cut(String text) {
    return text.substring(0, Math.min(text.length(), NAME_MAX));
  }
}
