package sluice.host;

import java.io.File;
import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import org.apache.flume.Event;
import org.apache.flume.event.EventBuilder;
import org.apache.flume.serialization.DecodeErrorPolicy;
import org.apache.flume.serialization.EventDeserializer;
import org.apache.flume.serialization.PositionTracker;
import org.apache.flume.serialization.ResettableFileInputStream;

/** Runs an EventDeserializer over one spooled file after the other, on Flume's own stream. */
final class Deserializers implements Adapter {
  private static final int OPEN = 1;
  private static final int READ = 2;
  private static final int SKIP = 3;

  // How a reply to READ or SKIP begins.
  private static final int MORE = 0;
  private static final int END = 1;
  private static final int MALFORMED = 2;

  private final Component component;
  private final Charset charset;
  private final DecodeErrorPolicy policy;
  private final int batchSize;
  /** Events that the deserializer has returned and sluice has not taken. */
  private final Queue<Event> unread = new ArrayDeque<>();

  private Mark mark;
  private ResettableFileInputStream stream;
  private EventDeserializer deserializer;
  private boolean first;

  /** Keeps the stream's mark in memory. sluice stores it with the events. */
  private static final class Mark implements PositionTracker {
    private final String target;
    private long position;

    Mark(String target) {
      this.target = target;
    }

    @Override public void storePosition(long to) { position = to; }
    @Override public long getPosition() { return position; }
    @Override public String getTarget() { return target; }
    @Override public void close() {}
  }

  Deserializers(Peer peer, Decoder in) throws Exception {
    component = new Component(in);
    charset = Charset.forName(in.getString());
    policy = DecodeErrorPolicy.valueOf(in.getString());
    batchSize = in.getInt();
    component.create(EventDeserializer.Builder.class); // to fail before the first file
  }

  @Override
  public boolean inline() {
    return true;
  }

  @Override
  public void call(int op, Decoder in, Encoder out) throws Exception {
    if (op == OPEN) {
      open(in.getString());
      return;
    }
    List<Event> events = new ArrayList<>();
    int status;
    try {
      status = take(in.getInt(), events);
    } catch (CharacterCodingException e) {
      status = MALFORMED;
    }
    out.putByte(status).putLong(status == MALFORMED ? stream.tell() : mark.position).putInt(events.size());
    if (op == READ) {
      Events.write(out, events);
    } else if (op != SKIP) {
      throw new IllegalArgumentException("unknown operation " + op);
    }
    if (status != MORE) {
      close();
    }
  }

  private void open(String path) throws Exception {
    close();
    mark = new Mark(path);
    stream = new ResettableFileInputStream(new File(path), mark, ResettableFileInputStream.DEFAULT_BUF_SIZE, charset, policy);
    first = true;
  }

  /** Reads and marks as Flume does, whatever most is, so that a file is always split the same way. */
  private int take(int most, List<Event> events) throws Exception {
    if (unread.isEmpty() && !fill()) {
      return END;
    }
    while (events.size() < most && !unread.isEmpty()) {
      events.add(unread.remove());
    }
    if (unread.isEmpty()) {
      deserializer.mark();
    }
    return MORE;
  }

  private boolean fill() throws Exception {
    if (first) {
      deserializer = component.create(EventDeserializer.Builder.class).build(component.context, stream);
    }
    List<Event> events = deserializer == null ? null : deserializer.readEvents(batchSize);
    if (events == null) {
      throw new Failure.Misuse("build() or readEvents() returned null, which Flume refuses too; at the end, return an empty list");
    }
    for (Event event : events) {
      if (event != null) {
        unread.add(Events.detach(event));
      }
    }
    if (first && unread.isEmpty()) {
      unread.add(EventBuilder.withBody(new byte[0])); // as Flume does for a file without events
    }
    first = false;
    return !unread.isEmpty();
  }

  @Override
  public void close() throws IOException {
    unread.clear();
    EventDeserializer closing = deserializer;
    deserializer = null;
    try {
      if (closing != null) {
        closing.close();
      }
    } finally {
      if (stream != null) {
        stream.close();
      }
    }
  }
}
