import java.io.*;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.util.*;
import org.apache.flume.*;
import org.apache.flume.conf.Configurable;
import org.apache.flume.event.EventBuilder;
import org.apache.flume.interceptor.Interceptor;
import org.apache.flume.sink.AbstractSink;
import org.apache.flume.source.AbstractSource;
import org.slf4j.LoggerFactory;

/** Plugins for the tests of this package. An event's body says how to misbehave. */
public class Plugins {
  static final List<byte[]> hoard = new LinkedList<>();

  /** The tests delete this class. */
  static class Missing {}

  static String text(Event event) {
    return new String(event.getBody(), StandardCharsets.UTF_8);
  }

  static void append(String path, String line) {
    try {
      Files.write(Paths.get(path), (line + "\n").getBytes(StandardCharsets.UTF_8), StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  static void misbehave(String how, Context context) {
    switch (how) {
      case "throw":
        throw new IllegalStateException("no access with " + context.getString("password"));
      case "exit":
        System.exit(3);
      case "halt":
        System.err.println("last words");
        Runtime.getRuntime().halt(4);
      case "hang":
        while (true) java.util.concurrent.locks.LockSupport.park();
      case "slow":
        try { Thread.sleep(1500); } catch (InterruptedException e) { throw new IllegalStateException(e); }
        break;
      case "leak":
        while (true) hoard.add(new byte[4096]);
      case "missing":
        new Missing();
      case "print":
        new PrintStream(new FileOutputStream(FileDescriptor.out), true).println("on the real stdout");
        LoggerFactory.getLogger("audit").warn("{} and {}", context.getString("password"), System.getProperty("db.password"));
    }
  }

  public static class Script implements Interceptor, Interceptor.Builder {
    private final List<Event> reused = new ArrayList<>();
    private Context context;

    public void configure(Context context) { this.context = context; }
    public Interceptor build() { return this; }
    public void initialize() { misbehave(context.getString("initialize", ""), context); }

    public void close() {
      if (context.getString("closed") != null) append(context.getString("closed"), "closed");
    }

    private Event apply(Event event, String via) {
      misbehave(text(event), context);
      if (text(event).equals(context.getString("faultAt")) && new File(context.getString("faultFile")).delete()) {
        misbehave(context.getString("fault"), context);
      }
      if (text(event).equals(context.getString("drop"))) return null;
      if (text(event).equals("edit")) event.getBody()[0] = 'E';
      if (text(event).equals("replace")) return EventBuilder.withBody("replaced ü", StandardCharsets.UTF_8);
      event.getHeaders().remove("gone");
      event.getHeaders().put("via", via);
      event.getHeaders().put("nothing", null);
      return event;
    }

    public Event intercept(Event event) { return apply(event, "event"); }

    public List<Event> intercept(List<Event> events) {
      if (text(events.get(0)).equals("null")) return null;
      reused.clear();
      for (Event event : events) reused.add(apply(event, "list"));
      return reused;
    }
  }

  /** Puts the numbers below count in pairs, and notes each refusal. It fails once as the property fault says. */
  public static class Counter extends AbstractSource implements PollableSource, Configurable {
    private Context context;
    private int next;

    public void configure(Context context) { this.context = context; }
    public long getBackOffSleepIncrement() { return 0; }
    public long getMaxBackOffSleepInterval() { return 0; }

    public Status process() {
      if (new File(context.getString("notes") + ".fault").delete()) misbehave(context.getString("fault"), context);
      if (next >= context.getInteger("count")) return null;
      try {
        getChannelProcessor().processEventBatch(Arrays.asList(number(next), number(next + 1)));
        next += 2;
      } catch (ChannelException e) {
        append(context.getString("notes"), e.getClass().getSimpleName());
      }
      return Status.READY;
    }

    private static Event number(int n) {
      return EventBuilder.withBody("" + n, StandardCharsets.UTF_8, Collections.singletonMap("n", "" + n));
    }
  }

  /** Puts an event when it starts, from a thread, straight into its channel, and when it stops. */
  public static class Pusher extends AbstractSource implements EventDrivenSource {
    public void start() {
      getChannelProcessor().processEvent(EventBuilder.withBody("start", StandardCharsets.UTF_8));
      new Thread(() -> {
        Channel channel = getChannelProcessor().getSelector().getAllChannels().get(0);
        Transaction tx = channel.getTransaction();
        tx.begin();
        channel.put(EventBuilder.withBody("direct", StandardCharsets.UTF_8));
        tx.commit();
        tx.close();
      }).start();
    }

    public void stop() {
      getChannelProcessor().processEvent(EventBuilder.withBody("stop", StandardCharsets.UTF_8));
    }
  }

  /** Writes a line for each transaction of up to size events. It fails once, at the event faultAt. */
  public static class Writer extends AbstractSink implements Configurable {
    private Context context;

    public void configure(Context context) { this.context = context; }

    public void start() {
      if (context.getBoolean("background", false)) new Thread(() -> { while (true) transact(); }).start();
    }

    public Status process() {
      return context.getBoolean("background", false) ? Status.BACKOFF : transact();
    }

    private Status transact() {
      String path = context.getString("path");
      Transaction tx = getChannel().getTransaction();
      tx.begin();
      try {
        List<String> bodies = new ArrayList<>();
        while (bodies.size() < context.getInteger("size")) {
          Event event = getChannel().take();
          if (event != null) bodies.add(text(event));
          else if (!context.getBoolean("full", false)) break;
        }
        if (bodies.contains(context.getString("faultAt")) && new File(path + ".fault").delete()) {
          if (context.getString("fault").equals("rollback")) {
            tx.rollback();
            return Status.BACKOFF;
          }
          misbehave(context.getString("fault"), context);
        }
        append(bodies.isEmpty() ? path + ".idle" : path, String.join(" ", bodies));
        tx.commit();
        return bodies.size() < context.getInteger("size") ? Status.BACKOFF : Status.READY;
      } catch (RuntimeException e) {
        tx.rollback();
        throw e;
      } finally {
        tx.close();
      }
    }
  }

  /** Counts a failed write, in a SinkCounter. */
  public static class Counting extends Writer {
    public void start() {
      org.apache.flume.instrumentation.SinkCounter counter = new org.apache.flume.instrumentation.SinkCounter(getName());
      counter.start();
      counter.incrementEventWriteFail();
      super.start();
    }
  }

  /** Tries the sinks from the last to the first. */
  public static class Backwards extends org.apache.flume.sink.AbstractSinkSelector {
    private String notes;

    public void configure(Context context) { notes = context.getString("notes"); }
    public void informSinkFailed(Sink sink) { append(notes, sink.getName()); }

    public Iterator<Sink> createSinkIterator() {
      List<Sink> sinks = new ArrayList<>(getSinks());
      Collections.reverse(sinks);
      return sinks.iterator();
    }
  }

  /** Uses only the sink that its property names. */
  public static class Picker extends org.apache.flume.sink.AbstractSinkProcessor {
    private Context context;
    private int calls;

    public void configure(Context context) { this.context = context; }

    public Sink.Status process() throws EventDeliveryException {
      if (++calls == 3 && new File(context.getString("faultFile")).delete()) misbehave(context.getString("fault"), context);
      for (Sink sink : getSinks()) if (sink.getName().equals(context.getString("pick"))) return sink.process();
      throw new EventDeliveryException("no such sink");
    }
  }

  /** Drops the event whose body its property names. */
  public static class Sieve extends org.apache.flume.channel.MemoryChannel {
    private String drop;

    public void configure(Context context) {
      drop = context.getString("drop");
      super.configure(context);
    }

    public void put(Event event) {
      if (!text(event).equals(drop)) super.put(event);
    }
  }

  /** Has the methods of an Elasticsearch serializer, of what that returns, and of an index name builder. */
  public static class Document implements Configurable {
    private Context context;
    private String json;

    public void configure(Context context) { this.context = context; }
    public Document bytes() { return this; }
    public String toUtf8() { return json; }
    public String getIndexName(Event event) { return context.getString("indexName") + "-N" + text(event); }

    public Document getContentBuilder(Event event) {
      if (text(event).equals("1")) misbehave("throw", context);
      json = text(event).equals("2") ? "{" : "{\n\"" + context.getString("field") + "\": " + text(event) + "}";
      return this;
    }
  }
}
