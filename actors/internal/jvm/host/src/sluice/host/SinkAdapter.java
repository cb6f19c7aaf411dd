package sluice.host;

import org.apache.flume.Sink;
import org.apache.flume.conf.Configurables;
import org.apache.flume.lifecycle.LifecycleState;

/** Runs a sink, as Flume's sink runner does: process() is called with or without events. */
final class SinkAdapter implements Adapter {
  private static final int OFFER = 1;
  private static final int FINISH = 2;

  private static final long PAUSE_MIN_MS = 10;
  private static final long INCREMENT_MS = 1000;
  private static final long PAUSE_MAX_MS = 5000;

  private final Sink sink;
  private final long timeoutMs;
  private final Runner poller;
  private final SinkQueue queue;

  SinkAdapter(Peer peer, Decoder in) throws Exception {
    String name = in.getString();
    String channelName = in.getString();
    timeoutMs = in.getLong();
    Component component = new Component(in);
    poller = new Poller(name);
    queue = new SinkQueue(poller);
    SinkChannel channel = new SinkChannel(queue);
    channel.setName(channelName);
    channel.start();
    sink = component.create(Sink.class);
    Hive.prepare(sink, queue);
    sink.setName(name);
    Configurables.configure(sink, component.context);
    sink.setChannel(channel);
    sink.start();
    if (sink.getLifecycleState() == LifecycleState.ERROR) {
      throw new Failure.Misuse("start() left the sink in state ERROR; see its output in the log");
    }
    poller.start();
  }

  @Override
  public void call(int op, Decoder in, Encoder out) throws InterruptedException {
    switch (op) {
      case OFFER:
        queue.offer(in.getBool(), in.getBool(), Events.read(in), out);
        break;
      case FINISH:
        queue.finish(out);
        break;
      default:
        throw new IllegalArgumentException("unknown operation " + op);
    }
  }

  @Override
  public Runner runner() {
    return poller;
  }

  @Override
  public void close() throws InterruptedException {
    poller.stop();
    sink.stop();
  }

  private final class Poller extends Runner {
    private long backoffs;

    Poller(String name) {
      super("SinkRunner-" + name);
    }

    /** New events end each pause. sluice backs off before it offers them to a sink that has failed. */
    @Override
    void poll() throws InterruptedException {
      long commits = queue.commits();
      long rollbacks = queue.rollbacks();
      Sink.Status status;
      try {
        status = sink.process();
      } catch (Throwable thrown) {
        if (!queue.fail(caught(thrown)) && !stopping()) {
          Log.write(Log.WARN, sink.getName(), "process() failed while it had no events", thrown);
        }
        pause(PAUSE_MAX_MS);
        return;
      }
      if (queue.commits() != commits) {
        backoffs = 0; // BACKOFF may only mean that the last batch was not full
      } else if (queue.rollbacks() != rollbacks) {
        queue.fail(new Failure(false, "process() rolled its transaction back; see its output in the log", ""));
      } else if (timeoutMs > 0 && queue.ignoredForMs() > timeoutMs) {
        queue.fail(new Failure(false, "process() has taken none of the waiting events for " + timeoutMs + " ms; see its output in the log", ""));
      } else if (status != Sink.Status.READY) {
        pause(Math.min(++backoffs * INCREMENT_MS, PAUSE_MAX_MS));
      } else if (!queue.isHeld()) {
        pause(PAUSE_MIN_MS);
      }
    }
  }
}
