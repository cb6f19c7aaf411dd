package sluice.host;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The two pipes to sluice. wire.go describes the frames. They are streams, not channels, which a
 * plugin would close by interrupting a thread.
 */
final class Link {
  static final int HEADER = 14;
  static final int FRAME_MAX = 256 << 20;

  static final int CALL = 1;
  static final int REPLY = 2;
  static final int FAILURE = 3;
  static final int LOG = 4;
  static final int FATAL = 5;
  static final int THREADS = 6;
  static final int COUNTERS = 7;

  /** How long a reply may be held back for the following ones: waking sluice for each costs more than the calls. */
  private static final long HOLD_NS = 3_000_000;

  private final DataInputStream in;
  private final OutputStream out;
  private final byte[] header = new byte[HEADER];
  private final AtomicInteger lastId = new AtomicInteger();
  private final Map<Integer, CompletableFuture<Decoder>> waiting = new ConcurrentHashMap<>();

  private boolean holding; // of the reading thread, as is heldSince
  private long heldSince;

  /** The header of a frame. */
  static final class Frame {
    int length;
    int kind;
    int op;
    int id;
    int object;
  }

  Link() throws IOException {
    in = new DataInputStream(new BufferedInputStream(new FileInputStream("/dev/fd/3"), 64 << 10));
    out = new BufferedOutputStream(new FileOutputStream("/dev/fd/4", true), 128 << 10);
  }

  /** Returns the next call, whose payload must be read next. Replies before it go to their callers. */
  Frame nextCall() throws IOException {
    while (true) {
      if (holding && (System.nanoTime() - heldSince > HOLD_NS || in.available() == 0)) {
        holding = false;
        out.flush();
      }
      in.readFully(header);
      Decoder fields = new Decoder(header);
      Frame frame = new Frame();
      frame.length = fields.getInt();
      frame.kind = fields.getByte();
      frame.op = fields.getByte();
      frame.id = fields.getInt();
      frame.object = fields.getInt();
      if (frame.kind == CALL) {
        return frame;
      }
      Decoder payload = payload(frame, new byte[frame.length]);
      CompletableFuture<Decoder> caller = waiting.remove(frame.id);
      if (frame.kind == REPLY) {
        caller.complete(payload);
      } else {
        caller.completeExceptionally(new IOException(payload.getString()));
      }
    }
  }

  Decoder payload(Frame frame, byte[] into) throws IOException {
    in.readFully(into, 0, frame.length);
    return new Decoder(into);
  }

  /** See {@link Peer#call}. */
  Decoder call(int object, int op, Encoder args) throws IOException {
    int id = lastId.incrementAndGet();
    CompletableFuture<Decoder> reply = new CompletableFuture<>();
    waiting.put(id, reply);
    send(CALL, op, id, object, args);
    try {
      return reply.join();
    } catch (CompletionException e) {
      throw new IOException(e.getCause().getMessage());
    }
  }

  void send(int kind, int op, int id, int object, Encoder frame) {
    write(kind, op, id, object, frame, true);
  }

  /** Sends a reply from the reading thread, together with those of the calls that are waiting. */
  void replyInline(int id, Encoder frame) {
    write(REPLY, 0, id, 0, frame, false);
    if (!holding) {
      holding = true;
      heldSince = System.nanoTime();
    }
  }

  private void write(int kind, int op, int id, int object, Encoder frame, boolean flush) {
    frame.setInt(0, frame.end - HEADER);
    frame.buf[4] = (byte) kind;
    frame.buf[5] = (byte) op;
    frame.setInt(6, id);
    frame.setInt(10, object);
    try {
      synchronized (out) {
        out.write(frame.buf, 0, frame.end);
        if (flush) {
          out.flush();
        }
      }
    } catch (IOException sluiceIsGone) {
      Runtime.getRuntime().halt(1);
    }
  }
}
