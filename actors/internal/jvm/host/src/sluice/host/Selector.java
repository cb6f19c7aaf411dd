package sluice.host;

import java.util.ArrayList;
import java.util.List;
import org.apache.flume.Channel;
import org.apache.flume.ChannelSelector;
import org.apache.flume.Event;
import org.apache.flume.channel.AbstractChannel;
import org.apache.flume.conf.Configurables;

/** Runs the ChannelSelector of a source, over channels that have only their names. */
final class Selector implements Adapter {
  private final List<Channel> channels = new ArrayList<>();
  private final ChannelSelector selector;

  private static final class Named extends AbstractChannel {
    final int index;

    Named(int index) {
      this.index = index;
    }

    @Override public void put(Event event) { throw unsupported(); }
    @Override public Event take() { throw unsupported(); }
    @Override public org.apache.flume.Transaction getTransaction() { throw unsupported(); }

    private static RuntimeException unsupported() {
      return new UnsupportedOperationException("under sluice a selector can only choose channels, not use them");
    }
  }

  Selector(Peer peer, Decoder in) throws Exception {
    Component component = new Component(in);
    for (int n = in.getInt(); n > 0; n--) {
      Channel channel = new Named(channels.size());
      channel.setName(in.getString());
      channels.add(channel);
    }
    selector = component.create(ChannelSelector.class);
    selector.setChannels(channels);
    Configurables.configure(selector, component.context);
  }

  @Override
  public boolean inline() {
    return true;
  }

  /** Replies with the required and the optional channels of each event, then with the events, which it may have changed. */
  @Override
  public void call(int op, Decoder in, Encoder out) {
    List<Event> events = Events.read(in);
    for (Event event : events) {
      write(out, selector.getRequiredChannels(event));
      write(out, selector.getOptionalChannels(event));
    }
    Events.write(out, events, events.toArray(new Event[0]), in);
  }

  private static void write(Encoder out, List<Channel> chosen) {
    if (chosen == null || !chosen.stream().allMatch(channel -> channel instanceof Named)) {
      throw new Failure.Misuse("the selector returned null, or a channel that is not one of its source's");
    }
    out.putInt(chosen.size());
    for (Channel channel : chosen) {
      out.putInt(((Named) channel).index);
    }
  }

  @Override
  public void close() {}
}
