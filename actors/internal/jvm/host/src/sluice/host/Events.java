package sluice.host;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.apache.flume.Event;
import org.apache.flume.event.SimpleEvent;

/** Encodes and decodes one list of events. events.go describes the encoding. */
final class Events {
  private static final int REPEATED = -1;
  private static final byte[] EMPTY = new byte[0];

  /** The names and values of the headers last seen, by position. */
  private String[] last = new String[16];

  private Events() {}

  /** An event that knows where in its frame it came from. */
  private static final class Received extends SimpleEvent {
    transient int index;
    transient int offset;
    transient int length;
  }

  static List<Event> read(Decoder in) {
    Events codec = new Events();
    int count = in.getInt();
    List<Event> events = new ArrayList<>(count);
    for (int i = 0; i < count; i++) {
      Received event = new Received();
      byte[] body = in.getBytes();
      event.index = i;
      event.offset = in.at - body.length;
      event.length = body.length;
      event.setBody(body);
      Map<String, String> headers = event.getHeaders();
      for (int j = 0, n = in.getInt(); j < n; j++) {
        headers.put(codec.readText(in, 2 * j), codec.readText(in, 2 * j + 1));
      }
      events.add(event);
    }
    return events;
  }

  /** Returns event, or a copy if it is the plugin's own, which it may fill again for the next. */
  static Event detach(Event event) {
    if (event instanceof Received) {
      return event;
    }
    Event copy = new SimpleEvent();
    copy.setBody(event.getBody() == null ? EMPTY : event.getBody().clone());
    if (event.getHeaders() != null) {
      copy.getHeaders().putAll(event.getHeaders());
    }
    return copy;
  }

  static void write(Encoder out, List<Event> events) {
    write(out, events, null, null);
  }

  /**
   * Writes events, but no body that is still that of an event of origin, which was read from in.
   * Headers with a null name or value are left out.
   */
  static void write(Encoder out, List<Event> events, Event[] origin, Decoder in) {
    Events codec = new Events();
    out.putInt(events.size());
    for (Event event : events) {
      byte[] body = event.getBody() == null ? EMPTY : event.getBody();
      if (origin != null && event instanceof Received && unchanged((Received) event, body, origin, in.buf)) {
        out.putInt(-1 - ((Received) event).index);
      } else {
        out.putBytes(body);
      }
      codec.writeHeaders(out, event.getHeaders());
    }
  }

  /** Compares the bytes: a plugin may write into the array, or keep an event for a later batch. */
  private static boolean unchanged(Received event, byte[] body, Event[] origin, byte[] frame) {
    if (event.index >= origin.length || origin[event.index] != event || body.length != event.length) {
      return false;
    }
    // Java 8 compares only whole arrays fast, and a copy costs less than a loop over the bytes.
    return Arrays.equals(body, Arrays.copyOfRange(frame, event.offset, event.offset + event.length));
  }

  private void writeHeaders(Encoder out, Map<String, String> headers) {
    int countAt = out.end;
    out.putInt(0);
    if (headers == null || headers.isEmpty()) {
      return;
    }
    int n = 0;
    for (Map.Entry<String, String> header : headers.entrySet()) {
      if (header.getKey() != null && header.getValue() != null) {
        writeText(out, 2 * n, header.getKey());
        writeText(out, 2 * n + 1, header.getValue());
        n++;
      }
    }
    out.setInt(countAt, n);
  }

  private String readText(Decoder in, int position) {
    int length = in.getInt();
    if (length != REPEATED) {
      remember(position, in.getString(length));
    }
    return last[position];
  }

  private void writeText(Encoder out, int position, String text) {
    if (position < last.length && text.equals(last[position])) {
      out.putInt(REPEATED);
      return;
    }
    out.putString(text);
    remember(position, text);
  }

  private void remember(int position, String text) {
    if (position == last.length) {
      last = Arrays.copyOf(last, 2 * position);
    }
    last[position] = text;
  }
}
