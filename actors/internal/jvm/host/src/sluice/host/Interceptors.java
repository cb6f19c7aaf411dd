package sluice.host;

import java.util.ArrayList;
import java.util.Collections;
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

  /** Replies with how many events each interceptor dropped, the rejected events, and those that are left. */
  @Override
  public void call(int op, Decoder in, Encoder out) {
    boolean singly = in.getBool();
    boolean rejects = in.getBool();
    Batch batch = new Batch(in, rejects);
    if (singly) {
      batch.interceptEach(true);
    } else {
      try {
        batch.interceptAll();
      } catch (Failure.In thrown) {
        batch.rejectionOf(thrown);
        in.at = batch.start; // the first attempt may have changed the events
        batch = new Batch(in, true);
        batch.interceptEach(false);
      }
    }
    batch.writeTo(out, in);
  }

  /** The events of one call. */
  private final class Batch {
    final int start;
    /** Whether an exception rejects its event only. Otherwise it fails the call. */
    private final boolean rejects;
    private final Event[] origin;
    private final int[] dropped = new int[chain.size()];
    private final List<Rejected> rejected = new ArrayList<>();
    private List<Event> events;
    private int running; // the position in the chain

    Batch(Decoder in, boolean rejects) {
      this.start = in.at;
      this.rejects = rejects;
      events = Events.read(in);
      origin = events.toArray(new Event[0]);
    }

    void interceptAll() {
      events = throughChain(events);
    }

    /** Passes each event alone: to intercept(Event) if singly, or else in a list of its own. */
    void interceptEach(boolean singly) {
      events.clear();
      for (int i = 0; i < origin.length; i++) {
        try {
          if (singly) {
            keep(throughChain(origin[i]));
          } else {
            throughChain(new ArrayList<>(Collections.singletonList(origin[i]))).forEach(this::keep);
          }
        } catch (Failure.In thrown) {
          Failure why = rejectionOf(thrown);
          // One stack is enough, and thousands would not fit a frame.
          rejected.add(new Rejected(i, running, rejected.isEmpty() ? why : new Failure(false, why.summary, "")));
        }
      }
    }

    /** Describes thrown if an event may be its cause, and else throws it. */
    Failure rejectionOf(Failure.In thrown) {
      if (!rejects || thrown.getCause() instanceof Failure.Misuse) {
        throw thrown;
      }
      Failure why = Failure.of(thrown);
      if (why.fatal) {
        throw thrown;
      }
      return why;
    }

    private void keep(Event event) {
      if (event != null) {
        events.add(Events.detach(event));
      }
    }

    private Event throughChain(Event event) {
      for (running = 0; running < chain.size() && event != null; running++) {
        try {
          event = chain.get(running).intercept(event);
        } catch (Throwable thrown) {
          throw blame(running, thrown);
        }
        dropped[running] += event == null ? 1 : 0;
      }
      return event;
    }

    private List<Event> throughChain(List<Event> list) {
      for (running = 0; running < chain.size() && !list.isEmpty(); running++) {
        int before = list.size();
        try {
          list = withoutNulls(chain.get(running).intercept(list));
        } catch (Throwable thrown) {
          throw blame(running, thrown);
        }
        dropped[running] += Math.max(0, before - list.size());
      }
      return list;
    }

    void writeTo(Encoder out, Decoder in) {
      for (int n : dropped) {
        out.putInt(n);
      }
      out.putInt(rejected.size());
      for (Rejected r : rejected) {
        r.why.writeTo(out.putInt(r.event).putInt(r.interceptor));
      }
      Events.write(out, events, origin, in);
    }
  }

  /** An event on which an interceptor threw, by their positions. */
  private static final class Rejected {
    final int event;
    final int interceptor;
    final Failure why;

    Rejected(int event, int interceptor, Failure why) {
      this.event = event;
      this.interceptor = interceptor;
      this.why = why;
    }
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
