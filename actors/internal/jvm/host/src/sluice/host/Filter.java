package sluice.host;

import org.apache.flume.configfilter.ConfigFilter;

/** Runs a ConfigFilter while a configuration is read. */
final class Filter implements Adapter {
  private final ConfigFilter filter;

  Filter(Peer peer, Decoder in) throws Exception {
    Component component = new Component(in);
    filter = component.create(ConfigFilter.class);
    filter.setName(in.getString());
    filter.initializeWithConfiguration(component.context.getParameters());
  }

  /** Replies with whether the key has a value, and with that. */
  @Override
  public void call(int op, Decoder in, Encoder out) {
    String value = filter.filter(in.getString());
    out.putBool(value != null).putString(value == null ? "" : value);
  }

  @Override
  public void close() {}
}
