package sluice.host;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.flume.Channel;
import org.apache.flume.ChannelFullException;
import org.apache.flume.Event;
import org.apache.flume.Transaction;
import org.apache.flume.conf.Configurables;
import org.apache.flume.lifecycle.LifecycleState;

/** Runs a Channel. A take's transaction stays open until sluice's sinks have committed its events. */
final class ChannelAdapter implements Adapter {
  private static final int PUT = 1;
  private static final int TAKE = 2;
  private static final int COMMIT = 3;

  /** A transaction takes no more after this long, or once it holds this much. */
  private static final long TAKE_NS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long TAKEN_BYTES_MAX = 8 << 20;
  private static final long STOP_MS = 1000;

  private final Channel channel;
  /** A transaction belongs to its thread. */
  private final ExecutorService taker = Executors.newSingleThreadExecutor(task -> new Thread(task, "sluice-take"));
  private Transaction open; // of that thread

  ChannelAdapter(Peer peer, Decoder in) throws Exception {
    String name = in.getString();
    Component component = new Component(in);
    channel = component.create(Channel.class);
    channel.setName(name);
    Configurables.configure(channel, component.context);
    channel.start();
    if (channel.getLifecycleState() == LifecycleState.ERROR) {
      throw new Failure.Misuse("start() left the channel in state ERROR; see its output in the log");
    }
  }

  @Override
  public void call(int op, Decoder in, Encoder out) throws Exception {
    switch (op) {
      case PUT:
        out.putBool(put(Events.read(in)));
        break;
      case TAKE:
        inTaker(() -> take(in.getInt(), out));
        break;
      case COMMIT:
        inTaker(() -> end(true));
        break;
      default:
        throw new IllegalArgumentException("unknown operation " + op);
    }
  }

  /** Returns false if the channel is full. */
  private boolean put(List<Event> events) {
    Transaction transaction = channel.getTransaction();
    try {
      transaction.begin();
      for (Event event : events) {
        channel.put(event);
      }
      transaction.commit();
      return true;
    } catch (ChannelFullException full) {
      transaction.rollback();
      return false;
    } catch (RuntimeException | Error thrown) {
      transaction.rollback();
      throw thrown;
    } finally {
      transaction.close();
    }
  }

  private void inTaker(Callable<Void> work) throws Exception {
    try {
      taker.submit(work).get();
    } catch (ExecutionException e) {
      throw Failure.causeOf(e);
    }
  }

  private Void take(int most, Encoder out) {
    end(false); // after an exception
    open = channel.getTransaction();
    open.begin();
    List<Event> events = new ArrayList<>();
    long began = System.nanoTime();
    long bytes = 0;
    for (Event event; (event = channel.take()) != null; ) {
      events.add(Events.detach(event));
      bytes += event.getBody() == null ? 0 : event.getBody().length;
      if (events.size() >= most || bytes >= TAKEN_BYTES_MAX || System.nanoTime() - began > TAKE_NS) {
        break;
      }
    }
    Events.write(out, events);
    return events.isEmpty() ? end(true) : null;
  }

  /** Ends the open transaction. One whose commit throws stays open, for the next take to roll back. */
  private Void end(boolean commit) {
    Transaction transaction = open;
    if (transaction == null) {
      return null;
    }
    if (commit) {
      transaction.commit();
    }
    open = null;
    try {
      if (!commit) {
        transaction.rollback();
      }
    } finally {
      transaction.close();
    }
    return null;
  }

  @Override
  public void close() throws InterruptedException {
    taker.submit(() -> end(false));
    taker.shutdown();
    if (!taker.awaitTermination(STOP_MS, TimeUnit.MILLISECONDS)) {
      taker.shutdownNow(); // a take waits for events
      taker.awaitTermination(STOP_MS, TimeUnit.MILLISECONDS);
    }
    channel.stop();
  }
}
