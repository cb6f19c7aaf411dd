package sluice.host;

import org.apache.flume.Event;
import org.apache.flume.Transaction;
import org.apache.flume.channel.AbstractChannel;

/** Stands for a channel of sluice's, before a plugin that only chooses among channels or sinks. */
final class NamedChannel extends AbstractChannel {
  final int index;

  NamedChannel(int index, String name) {
    this.index = index;
    setName(name);
  }

  @Override public void put(Event event) { throw unsupported(); }
  @Override public Event take() { throw unsupported(); }
  @Override public Transaction getTransaction() { throw unsupported(); }

  private static RuntimeException unsupported() {
    return new UnsupportedOperationException("under sluice a selector or sink processor can only choose; it cannot use a channel");
  }
}
