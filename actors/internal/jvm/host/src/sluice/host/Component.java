package sluice.host;

import java.lang.reflect.InvocationTargetException;
import org.apache.flume.Context;

/** A plugin's class and properties, as Go's Encoder.Component writes them. */
final class Component {
  final String className;
  final Context context;

  Component(Decoder in) {
    className = in.getString();
    context = new Context(in.getMap());
  }

  /** Makes an instance of the class, which must be a type. */
  <T> T create(Class<T> type) throws Exception {
    Class<?> found = Class.forName(className);
    if (!type.isAssignableFrom(found)) {
      throw new Failure.Misuse("the class does not implement " + type.getName() + "; correct the name in the configuration");
    }
    try {
      return type.cast(found.getDeclaredConstructor().newInstance());
    } catch (NoSuchMethodException | IllegalAccessException | InstantiationException e) {
      throw new Failure.Misuse("the class must be public and concrete, static if nested, and have a public constructor without parameters");
    } catch (InvocationTargetException e) {
      throw Failure.causeOf(e);
    }
  }
}
