package sluice.host;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.flume.Channel;
import org.apache.flume.ChannelException;
import org.apache.flume.ChannelFullException;
import org.apache.flume.ChannelSelector;
import org.apache.flume.Context;
import org.apache.flume.Event;
import org.apache.flume.channel.BasicChannelSemantics;
import org.apache.flume.channel.BasicTransactionSemantics;
import org.apache.flume.channel.ChannelProcessor;
import org.apache.flume.channel.ReplicatingChannelSelector;

/** All of a source's channels in one. sluice runs the interceptors and the selector. */
final class SourceChannel extends BasicChannelSemantics {
  private static final int PUT = 1;

  private final Peer peer;
  private final Runner poller; // may be null
  private final CompletableFuture<Void> firstPut;

  private SourceChannel(Peer peer, Runner poller, CompletableFuture<Void> firstPut) {
    this.peer = peer;
    this.poller = poller;
    this.firstPut = firstPut;
  }

  static ChannelProcessor processor(Peer peer, Runner poller, CompletableFuture<Void> firstPut) {
    SourceChannel channel = new SourceChannel(peer, poller, firstPut);
    channel.setName("sluice");
    ChannelSelector selector = new ReplicatingChannelSelector();
    selector.setChannels(Collections.<Channel>singletonList(channel));
    selector.configure(new Context());
    return new ChannelProcessor(selector) {
      @Override
      public void processEvent(Event event) {
        if (event != null) {
          channel.store(Collections.singletonList(event), true);
        }
      }

      @Override
      public void processEventBatch(List<Event> events) {
        channel.store(events, false);
      }
    };
  }

  /** Returns when the required channels have stored the events. */
  private void store(List<Event> events, boolean single) {
    firstPut.complete(null);
    if (poller != null) {
      poller.beginWait();
    }
    try {
      if (events.isEmpty()) {
        return;
      }
      Encoder args = new Encoder().putBool(single);
      Events.write(args, events);
      Decoder reply = peer.call(PUT, args);
      if (reply.getBool()) {
        throw new ChannelFullException(reply.getString());
      }
    } catch (IOException | IllegalArgumentException refused) {
      throw new ChannelException(refused.getMessage());
    } finally {
      if (poller != null) {
        poller.endWait();
      }
    }
  }

  /** For the sources that get their channels from the selector. */
  @Override
  protected BasicTransactionSemantics createTransaction() {
    List<Event> events = new ArrayList<>();
    return new BasicTransactionSemantics() {
      @Override
      protected void doPut(Event event) {
        events.add(event);
      }

      @Override
      protected Event doTake() {
        throw new ChannelException("a source cannot take from its channel in sluice");
      }

      @Override
      protected void doCommit() {
        store(events, false);
      }

      @Override
      protected void doRollback() {}
    };
  }
}
