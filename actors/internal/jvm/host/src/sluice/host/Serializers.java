package sluice.host;

import java.io.ByteArrayOutputStream;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.flume.Event;
import org.apache.flume.serialization.EventSerializer;

/** Runs an EventSerializer for each open file of a sink. sluice writes the bytes to the file. */
final class Serializers implements Adapter {
  private static final int WRITE = 1;
  private static final int END = 2;
  private static final int DROP = 3;

  private final Component component;
  private final Map<Integer, OpenFile> files = new HashMap<>();

  /** The stream that a serializer writes to. */
  private static final class OpenFile extends ByteArrayOutputStream {
    EventSerializer serializer;

    /** Moves the bytes to the reply. There may be thousands of files, so none keeps a buffer. */
    synchronized void drainTo(Encoder out) {
      out.putBytes(buf, 0, count);
      buf = new byte[0];
      count = 0;
    }
  }

  Serializers(Peer peer, Decoder in) throws Exception {
    component = new Component(in);
    component.create(EventSerializer.Builder.class); // to fail before the first event
  }

  @Override
  public boolean inline() {
    return true;
  }

  /** A file is forgotten when its serializer throws: sluice never continues it. */
  @Override
  public void call(int op, Decoder in, Encoder out) throws Exception {
    int id = in.getInt();
    OpenFile file = files.remove(id);
    if (op == WRITE) {
      List<Event> events = Events.read(in);
      file = file == null ? create() : file;
      for (Event event : events) {
        file.serializer.write(event);
      }
      file.serializer.flush();
      file.drainTo(out);
      files.put(id, file);
    } else if (op == END) {
      file.serializer.flush();
      file.serializer.beforeClose();
      file.drainTo(out);
    } else if (op != DROP) {
      throw new IllegalArgumentException("unknown operation " + op);
    }
  }

  private OpenFile create() throws Exception {
    OpenFile file = new OpenFile();
    file.serializer = component.create(EventSerializer.Builder.class).build(component.context, file);
    if (file.serializer == null) {
      throw new Failure.Misuse("build() returned null");
    }
    file.serializer.afterCreate();
    return file;
  }

  @Override
  public void close() {}
}
