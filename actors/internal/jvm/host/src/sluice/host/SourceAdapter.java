package sluice.host;

import java.lang.reflect.Method;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.apache.flume.ChannelFullException;
import org.apache.flume.EventDrivenSource;
import org.apache.flume.PollableSource;
import org.apache.flume.Source;
import org.apache.flume.conf.Configurables;
import org.apache.flume.lifecycle.LifecycleState;
import org.apache.flume.source.BasicSourceSemantics;

/** Runs a source, as Flume's source runners do. sluice makes no calls: the source calls it. */
final class SourceAdapter implements Adapter {
  /** Many plugins ask for no backoff at all. */
  private static final long PAUSE_MIN_MS = 10;
  private static final long INCREMENT_MS = 1000;
  private static final long PAUSE_MAX_MS = 5000;

  private final Source source;
  private final Runner poller;

  SourceAdapter(Peer peer, Decoder in) throws Exception {
    String name = in.getString();
    Component component = new Component(in);
    source = component.create(Source.class);
    if (!(source instanceof PollableSource || source instanceof EventDrivenSource)) {
      throw new Failure.Misuse("the class implements neither PollableSource nor EventDrivenSource");
    }
    poller = source instanceof PollableSource ? new Poller(name, (PollableSource) source) : null;
    source.setName(name);
    Configurables.configure(source, component.context);
    CompletableFuture<Void> started = new CompletableFuture<>();
    // The start() of some event-driven sources is their read loop. They count as started at their first put.
    source.setChannelProcessor(SourceChannel.processor(peer, poller, poller == null ? started : new CompletableFuture<>()));
    new Thread(() -> start(started), "sluice-start-" + name).start();
    try {
      started.get();
    } catch (ExecutionException e) {
      throw Failure.causeOf(e);
    }
    if (poller != null) {
      poller.start();
    }
  }

  private void start(CompletableFuture<Void> started) {
    try {
      source.start();
      if (source.getLifecycleState() == LifecycleState.ERROR) {
        throw startException();
      }
      started.complete(null);
    } catch (Throwable thrown) {
      Guard.makeRoom(thrown);
      if (!started.completeExceptionally(thrown)) {
        Guard.fatal(Failure.of(thrown));
      }
    }
  }

  /** Flume's base classes keep what doStart() threw, and never try again. */
  private Exception startException() throws ReflectiveOperationException {
    Object kept = null;
    if (source instanceof BasicSourceSemantics) {
      Method getter = BasicSourceSemantics.class.getDeclaredMethod("getStartException");
      getter.setAccessible(true);
      kept = getter.invoke(source);
    }
    return kept != null ? (Exception) kept : new Failure.Misuse("start() left the source in state ERROR; see its output in the log");
  }

  @Override
  public void call(int op, Decoder in, Encoder out) {
    throw new IllegalArgumentException("unknown operation " + op);
  }

  @Override
  public Runner runner() {
    return poller;
  }

  @Override
  public void close() throws InterruptedException {
    if (poller != null) {
      poller.stop();
    }
    source.stop();
  }

  private static final class Poller extends Runner {
    private final PollableSource source;
    private long backoffs;

    Poller(String name, PollableSource source) {
      super("PollableSourceRunner-" + name);
      this.source = source;
    }

    @Override
    void poll() throws InterruptedException {
      try {
        if (source.process() == PollableSource.Status.READY) {
          backoffs = 0;
          return;
        }
      } catch (ChannelFullException backPressure) {
        Log.write(Log.DEBUG, source.getName(), "the channel is full", backPressure);
      } catch (Throwable thrown) {
        if (!stopping()) {
          report(caught(thrown));
        }
        pause(Math.min(++backoffs * INCREMENT_MS, PAUSE_MAX_MS));
        return;
      }
      pause(Math.max(PAUSE_MIN_MS, backoff(++backoffs)));
    }

    private long backoff(long n) {
      try {
        return Math.min(n * source.getBackOffSleepIncrement(), source.getMaxBackOffSleepInterval());
      } catch (AbstractMethodError builtBeforeFlume17) {
        return Math.min(n * INCREMENT_MS, PAUSE_MAX_MS);
      }
    }
  }
}
