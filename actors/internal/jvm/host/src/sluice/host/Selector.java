package sluice.host;

import java.util.ArrayList;
import java.util.List;
import org.apache.flume.Channel;
import org.apache.flume.ChannelSelector;
import org.apache.flume.Event;
import org.apache.flume.conf.Configurables;

/** Runs the ChannelSelector of a source, over channels that have only their names. */
final class Selector implements Adapter {
  private final List<Channel> channels = new ArrayList<>();
  private final ChannelSelector selector;

  Selector(Peer peer, Decoder in) throws Exception {
    Component component = new Component(in);
    for (int n = in.getInt(); n > 0; n--) {
      channels.add(new NamedChannel(channels.size(), in.getString()));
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
    if (chosen == null || !chosen.stream().allMatch(channel -> channel instanceof NamedChannel)) {
      throw new Failure.Misuse("the selector returned null, or a channel that is not one of its source's");
    }
    out.putInt(chosen.size());
    for (Channel channel : chosen) {
      out.putInt(((NamedChannel) channel).index);
    }
  }

  @Override
  public void close() {}
}
