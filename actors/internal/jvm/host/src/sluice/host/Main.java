package sluice.host;

import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** Runs Flume plugins for sluice, which starts it and calls it over a {@link Link}. */
public final class Main {
  // The operations of object 0, the host itself.
  private static final int HELLO = 1;
  private static final int NEW = 2;
  private static final int CLOSE = 3;
  private static final int STATUS = 4;
  private static final int EXIT = 5;

  /** The largest buffer that is kept from one inline call to the next. */
  private static final int KEPT_MAX = 4 << 20;

  private final Link link;
  private final Map<Integer, Adapter> adapters = new ConcurrentHashMap<>();
  private final ExecutorService pool = Executors.newCachedThreadPool(task -> new Thread(task, "sluice-call"));

  private Main(Link link) {
    this.link = link;
  }

  public static void main(String[] args) throws IOException {
    Link link = new Link();
    Log.link = link;
    Guard.install(link);
    Counters.install(link);
    try {
      new Main(link).serve();
    } catch (IOException sluiceIsGone) {
      Runtime.getRuntime().halt(1);
    }
  }

  private void serve() throws IOException {
    byte[] kept = new byte[0];
    Encoder keptReply = new Encoder();
    while (true) {
      Link.Frame call = link.nextCall();
      Adapter adapter = adapters.get(call.object);
      if (adapter == null || !adapter.inline()) {
        Decoder in = link.payload(call, new byte[call.length]);
        pool.execute(() -> answer(call, adapter, in, new Encoder()));
        continue;
      }
      byte[] buf = call.length <= kept.length ? kept : new byte[call.length + call.length / 8];
      answer(call, adapter, link.payload(call, buf), keptReply.reset());
      kept = buf.length <= KEPT_MAX ? buf : kept;
      keptReply = keptReply.buf.length <= KEPT_MAX ? keptReply : new Encoder();
    }
  }

  private void answer(Link.Frame call, Adapter adapter, Decoder in, Encoder out) {
    try {
      if (call.object == 0) {
        control(call.op, in, out);
      } else if (adapter == null) {
        throw new Failure.Misuse("the object is closed");
      } else {
        adapter.call(call.op, in, out);
      }
      if (adapter != null && adapter.inline()) {
        link.replyInline(call.id, out);
      } else {
        link.send(Link.REPLY, 0, call.id, 0, out);
      }
    } catch (Throwable thrown) {
      link.send(Link.FAILURE, 0, call.id, 0, Guard.describe(thrown).writeTo(out.reset()));
    }
  }

  private void control(int op, Decoder in, Encoder out) throws Exception {
    switch (op) {
      case HELLO:
        Log.threshold = in.getInt();
        in.getMap().forEach(System::setProperty);
        out.putString(System.getProperty("java.version"));
        break;
      case NEW:
        create(in.getInt(), in.getString(), in);
        break;
      case CLOSE:
        Adapter closed = adapters.remove(in.getInt());
        if (closed != null) {
          closed.close();
        }
        break;
      case STATUS:
        Runner.writeStatus(out, adapters.get(in.getInt()));
        break;
      case EXIT:
        Guard.exit();
        break;
      default:
        throw new IllegalArgumentException("unknown operation " + op);
    }
  }

  private void create(int object, String name, Decoder args) throws Exception {
    Peer peer = (op, frame) -> link.call(object, op, frame);
    try {
      Class<? extends Adapter> type = Class.forName("sluice.host." + name).asSubclass(Adapter.class);
      adapters.put(object, type.getDeclaredConstructor(Peer.class, Decoder.class).newInstance(peer, args));
    } catch (InvocationTargetException e) {
      throw Failure.causeOf(e);
    }
  }
}
