package sluice.host;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.apache.flume.Event;

/**
 * The events that sluice has offered to a sink. They stay leased in sluice's channel until it
 * hears that they are committed, so nothing depends on this JVM. A turn lasts from an offer until
 * all offered events are committed or the sink fails; within it, a take may ask for more.
 */
final class SinkQueue {
  /** A transaction that holds this much finds the channel empty. */
  private static final int TAKEN_MAX = 100_000;
  private static final long TAKEN_BYTES_MAX = 32 << 20;
  /** Of the takes that find nothing, one in so many waits. The others are fast, for loops that count. */
  private static final int WAIT_EVERY = 1000;
  private static final long WAIT_MS = 100;
  private static final long ASK_AGAIN_NS = TimeUnit.MILLISECONDS.toNanos(5);
  private static final long ANSWER_MS = 1000;
  private static final long FINISH_MS = 2000;

  private static final class Entry {
    final Event event;
    boolean committed;
    String skipReason; // null, unless it was committed without being written
    int position; // among the committed events of its reply

    Entry(Event event) {
      this.event = event;
    }
  }

  /** What one transaction has taken. The queue's lock guards it. */
  static final class Taken {
    private final List<Entry> entries = new ArrayList<>();
    private long epoch;
    private long bytes;
    private int misses;
    private long lastAsk;

    private void reset() {
      entries.clear();
      bytes = 0;
      misses = 0;
    }
  }

  private final Runner runner;
  /** From the oldest event that is not committed, in the order of the offers. */
  private final Deque<Entry> window = new ArrayDeque<>();
  private final Deque<Entry> ready = new ArrayDeque<>();
  /** By body, why the sink skips events of its open transaction. */
  private final Map<String, String> skipReasons = new HashMap<>();
  /** Rises when the events go back to sluice, which voids open transactions. */
  private long epoch;
  private int held;
  private long offers;
  private long commits;
  private long rollbacks;
  private long lastTake;
  private boolean shared; // other sinks wait for their turn
  private boolean committedInTurn;
  private boolean finishing;

  // For the next reply.
  private int committed;
  private final List<Entry> skipped = new ArrayList<>();
  private boolean wantsMore;
  private boolean patient;
  private Failure failure;

  SinkQueue(Runner runner) {
    this.runner = runner;
  }

  /** Adds events, and replies when the turn is over, a take wants more, or WAIT_MS have passed. */
  synchronized void offer(boolean first, boolean shared, List<Event> events, Encoder reply) throws InterruptedException {
    if (first) {
      giveBack();
      committed = 0;
      skipped.clear();
      failure = null;
      wantsMore = false;
      committedInTurn = false;
      finishing = false;
      this.shared = shared;
    }
    if (failure == null && !events.isEmpty()) {
      for (Event event : events) {
        Entry entry = new Entry(event);
        window.add(entry);
        ready.add(entry);
      }
      lastTake = System.nanoTime();
      wantsMore = false;
      runner.wake();
    }
    if (!wantsMore) { // else a take has asked since the last reply, and this offer is not its answer
      offers++;
    }
    notifyAll();
    await(WAIT_MS, () -> window.isEmpty() || wantsMore);
    reply(reply);
  }

  /** Ends the turn, after a short wait for the open transactions. */
  synchronized void finish(Encoder reply) throws InterruptedException {
    finishing = true;
    notifyAll();
    await(FINISH_MS, () -> held == 0);
    giveBack();
    reply(reply);
  }

  private void reply(Encoder out) {
    Failure.writeOptional(out.putInt(committed).putBool(wantsMore).putBool(patient), failure);
    writeSkipped(out);
    committed = 0;
    wantsMore = false;
    failure = null;
  }

  private void writeSkipped(Encoder out) {
    out.putBool(!skipped.isEmpty());
    if (!skipped.isEmpty()) {
      List<Event> events = new ArrayList<>();
      skipped.forEach(entry -> events.add(entry.event));
      Events.write(out, events);
      skipped.forEach(entry -> out.putInt(entry.position).putString(entry.skipReason));
      skipped.clear();
    }
  }

  /** Notes that a sink with one thread will commit the events with this body, in the default charset, unwritten. */
  synchronized void skip(String body, String reason) {
    skipReasons.put(body, Failure.cut(reason));
  }

  synchronized Event take(Taken taken) throws InterruptedException {
    dropIfVoid(taken);
    if (taken.entries.size() >= TAKEN_MAX || taken.bytes >= TAKEN_BYTES_MAX) {
      return null; // no sign of life: a sink that insists on more is stuck
    }
    runner.touch();
    if (ready.isEmpty() || finishing) {
      awaitEvents(taken);
      dropIfVoid(taken);
    }
    Entry entry = finishing ? null : ready.poll();
    if (entry == null) {
      taken.misses++;
      return null;
    }
    taken.entries.add(entry);
    taken.bytes += entry.event.getBody() == null ? 0 : entry.event.getBody().length;
    held++;
    lastTake = System.nanoTime();
    return entry.event;
  }

  private void awaitEvents(Taken taken) throws InterruptedException {
    boolean waits = taken.misses == 0 ? taken.entries.isEmpty() : taken.misses % WAIT_EVERY == 0;
    if (window.isEmpty() || finishing) {
      await(waits ? WAIT_MS : 0, () -> !ready.isEmpty() && !finishing);
      return;
    }
    if (!waits && taken.misses > 0 && System.nanoTime() - taken.lastAsk < ASK_AGAIN_NS) {
      return;
    }
    // In a group, the first miss after a commit lets the transaction, and so the turn, end.
    if (waits || taken.misses > 0 || !(shared && committedInTurn)) {
      long asked = offers;
      wantsMore = true;
      patient = waits;
      notifyAll();
      await(ANSWER_MS, () -> offers != asked || !ready.isEmpty() || finishing);
    }
    taken.lastAsk = System.nanoTime();
  }

  synchronized void commit(Taken taken) {
    dropIfVoid(taken);
    if (!taken.entries.isEmpty()) {
      for (Entry entry : taken.entries) {
        entry.committed = true;
        if (!skipReasons.isEmpty()) {
          entry.skipReason = skipReasons.get(new String(entry.event.getBody()));
        }
      }
      while (!window.isEmpty() && window.peek().committed) {
        Entry entry = window.poll();
        entry.position = committed++;
        if (entry.skipReason != null) {
          skipped.add(entry);
        }
      }
      commits++;
      committedInTurn = true;
    }
    end(taken, window.isEmpty());
  }

  synchronized void rollback(Taken taken) {
    dropIfVoid(taken);
    for (int i = taken.entries.size() - 1; i >= 0; i--) {
      ready.addFirst(taken.entries.get(i));
    }
    if (!taken.entries.isEmpty()) {
      rollbacks++;
    }
    end(taken, !taken.entries.isEmpty());
  }

  private void end(Taken taken, boolean news) {
    held -= taken.entries.size();
    skipReasons.clear();
    taken.reset();
    runner.touch();
    if (news || finishing) {
      notifyAll();
    }
  }

  /** Ends the turn with a failure, and says whether there was a turn. */
  synchronized boolean fail(Failure why) {
    if (window.isEmpty()) {
      return false;
    }
    failure = why;
    giveBack();
    return true;
  }

  private void giveBack() {
    window.clear();
    ready.clear();
    held = 0;
    epoch++;
    notifyAll();
  }

  private void dropIfVoid(Taken taken) {
    if (taken.epoch != epoch) {
      taken.reset();
      taken.epoch = epoch;
    }
  }

  /** The number of commits, and below of rollbacks, that had events. */
  synchronized long commits() {
    return commits;
  }

  synchronized long rollbacks() {
    return rollbacks;
  }

  /** Whether a transaction holds events. */
  synchronized boolean isHeld() {
    return held > 0;
  }

  /** For how long events have been waiting while none was taken. */
  synchronized long ignoredForMs() {
    return ready.isEmpty() ? 0 : TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - lastTake);
  }

  private void await(long ms, BooleanSupplier condition) throws InterruptedException {
    long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(ms);
    for (long left = deadline - System.nanoTime(); left > 0 && !condition.getAsBoolean(); left = deadline - System.nanoTime()) {
      TimeUnit.NANOSECONDS.timedWait(this, left);
    }
  }
}
