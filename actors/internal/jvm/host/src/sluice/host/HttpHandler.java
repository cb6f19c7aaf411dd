package sluice.host;

import java.util.ArrayList;
import java.util.List;
import org.apache.flume.Event;
import org.apache.flume.source.http.HTTPBadRequestException;
import org.apache.flume.source.http.HTTPSourceHandler;

/** Runs the HTTPSourceHandler of an http source. As in Flume, requests reach it concurrently. */
final class HttpHandler implements Adapter {
  private final HTTPSourceHandler handler;

  HttpHandler(Peer peer, Decoder in) throws Exception {
    Component component = new Component(in);
    handler = component.create(HTTPSourceHandler.class);
    handler.configure(component.context);
  }

  /** Replies with whether the request is accepted, then with its events or the reason. */
  @Override
  public void call(int op, Decoder in, Encoder out) throws Exception {
    List<Event> events;
    try {
      events = handler.getEvents(HttpRequest.read(in));
    } catch (HTTPBadRequestException e) {
      out.putBool(false).putString(Failure.cut(String.valueOf(e.getMessage())));
      return;
    }
    if (events == null) {
      throw new Failure.Misuse("getEvents() returned null, which Flume refuses too; it must return a list");
    }
    events = new ArrayList<>(events);
    events.removeIf(event -> event == null);
    Events.write(out.putBool(true), events);
  }

  @Override
  public void close() {}
}
