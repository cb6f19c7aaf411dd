package sluice.host;

import java.util.ArrayList;
import java.util.List;
import org.apache.flume.Event;
import org.apache.flume.interceptor.Interceptor;

/** Runs consecutive interceptors of a source. */
final class Interceptors implements Adapter {
  private final List<String> names = new ArrayList<>();
  private final List<Interceptor> chain = new ArrayList<>();

  Interceptors(Peer peer, Decoder in) {
    for (int n = in.getInt(); n > 0; n--) {
      Component component = new Component(in);
      names.add(component.className);
      try {
        Interceptor.Builder builder = component.create(Interceptor.Builder.class);
        builder.configure(component.context);
        Interceptor built = builder.build();
        if (built == null) {
          throw new Failure.Misuse("build() returned null");
        }
        chain.add(built);
      } catch (Throwable thrown) {
        throw blame(chain.size(), thrown);
      }
    }
    for (int i = 0; i < chain.size(); i++) {
      try {
        chain.get(i).initialize();
      } catch (Throwable thrown) {
        throw blame(i, thrown);
      }
    }
  }

  @Override
  public boolean inline() {
    return true;
  }

  /** Replies with how many events each interceptor dropped, and with the events that are left. */
  @Override
  public void call(int op, Decoder in, Encoder out) {
    boolean singly = in.getBool();
    List<Event> events = Events.read(in);
    Event[] origin = events.toArray(new Event[0]);
    int[] dropped = new int[chain.size()];
    events = singly ? interceptEach(events, dropped) : interceptAll(events, dropped);
    for (int n : dropped) {
      out.putInt(n);
    }
    Events.write(out, events, origin, in);
  }

  private List<Event> interceptEach(List<Event> events, int[] dropped) {
    List<Event> kept = new ArrayList<>(events.size());
    for (Event event : events) {
      for (int i = 0; i < chain.size() && event != null; i++) {
        try {
          event = chain.get(i).intercept(event);
        } catch (Throwable thrown) {
          throw blame(i, thrown);
        }
        dropped[i] += event == null ? 1 : 0;
      }
      if (event != null) {
        kept.add(Events.detach(event));
      }
    }
    return kept;
  }

  private List<Event> interceptAll(List<Event> events, int[] dropped) {
    for (int i = 0; i < chain.size() && !events.isEmpty(); i++) {
      int before = events.size();
      try {
        events = withoutNulls(chain.get(i).intercept(events));
      } catch (Throwable thrown) {
        throw blame(i, thrown);
      }
      dropped[i] = Math.max(0, before - events.size());
    }
    return events;
  }

  /** Copies the list: the plugin may reuse it, or have made it unmodifiable. */
  private static List<Event> withoutNulls(List<Event> events) {
    if (events == null) {
      throw new Failure.Misuse("intercept(List) returned null, which Flume refuses too; it must return the events to keep");
    }
    List<Event> kept = new ArrayList<>(events.size());
    for (Event event : events) {
      if (event != null) {
        kept.add(event);
      }
    }
    return kept;
  }

  private RuntimeException blame(int i, Throwable thrown) {
    Guard.makeRoom(thrown);
    return new Failure.In(names.get(i), thrown);
  }

  @Override
  public void close() {
    for (Interceptor interceptor : chain) {
      interceptor.close();
    }
  }
}
