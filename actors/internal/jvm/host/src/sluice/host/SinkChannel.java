package sluice.host;

import org.apache.flume.ChannelException;
import org.apache.flume.Event;
import org.apache.flume.Transaction;
import org.apache.flume.channel.AbstractChannel;

/**
 * A sink's channel, with one transaction per thread. Unlike Flume's, it stays usable after a
 * process() that threw and left its transaction open.
 */
final class SinkChannel extends AbstractChannel {
  private final SinkQueue queue;
  private final ThreadLocal<Take> current = new ThreadLocal<>();

  SinkChannel(SinkQueue queue) {
    this.queue = queue;
  }

  @Override
  public Transaction getTransaction() {
    if (current.get() == null) {
      current.set(new Take());
    }
    return current.get();
  }

  @Override
  public Event take() {
    Take transaction = current.get();
    if (transaction == null || !transaction.open) {
      throw new IllegalStateException("take() called without an open transaction in this thread");
    }
    try {
      return queue.take(transaction.taken);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return null;
    }
  }

  @Override
  public void put(Event event) {
    throw new ChannelException("a sink cannot put events into its channel in sluice; roll the transaction back to retry them");
  }

  private final class Take implements Transaction {
    final SinkQueue.Taken taken = new SinkQueue.Taken();
    volatile boolean open;

    @Override
    public void begin() {
      open = true;
    }

    @Override
    public void commit() {
      open = false;
      queue.commit(taken);
    }

    @Override
    public void rollback() {
      open = false;
      queue.rollback(taken);
    }

    @Override
    public void close() {
      open = false;
      queue.rollback(taken); // what was not committed
    }
  }
}
