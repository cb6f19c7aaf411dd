package sluice.host;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import org.apache.flume.Event;
import org.apache.flume.conf.Configurables;

/**
 * Runs an ElasticSearchEventSerializer or an IndexNameBuilder. It uses reflection, because their
 * types differ between the releases of Elasticsearch that plugins are built for.
 */
final class Documents implements Adapter {
  private final Object plugin;
  private final Method method;

  Documents(Peer peer, Decoder in) throws Exception {
    Component component = new Component(in);
    component.context.putAll(in.getMap());
    plugin = component.create(Object.class);
    method = plugin.getClass().getMethod(in.getString(), Event.class);
    Configurables.configure(plugin, component.context);
  }

  @Override
  public boolean inline() {
    return true;
  }

  /** Replies for each event with what the plugin threw, or else with its document or index. */
  @Override
  public void call(int op, Decoder in, Encoder out) throws Exception {
    for (Event event : Events.read(in)) {
      try {
        String text = text(method.invoke(plugin, event));
        Failure.writeOptional(out, null);
        out.putString(text);
      } catch (InvocationTargetException e) {
        Exception thrown = Failure.causeOf(e);
        Failure failure = Guard.describe(thrown);
        if (failure.fatal) {
          throw thrown;
        }
        Failure.writeOptional(out, failure);
      }
    }
  }

  private static String text(Object result) throws ReflectiveOperationException {
    if (result == null || result instanceof String) {
      return result == null ? "" : (String) result;
    }
    Object bytes = invoke(result, "bytes");
    try {
      return (String) invoke(bytes, "toUtf8");
    } catch (NoSuchMethodException sinceElasticsearch5) {
      return (String) invoke(bytes, "utf8ToString");
    }
  }

  private static Object invoke(Object target, String name) throws ReflectiveOperationException {
    Method method = target.getClass().getMethod(name);
    method.setAccessible(true); // its class need not be public
    return method.invoke(target);
  }

  @Override
  public void close() {}
}
