package sluice.host;

import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;

/** The thread that calls process() of a source or sink, with what sluice needs to watch it. */
abstract class Runner {
  private static final long RETURN_MS = 500;
  private static final long INTERRUPTED_MS = 1500;

  private final Thread thread;
  private final AtomicReference<Failure> failure = new AtomicReference<>();
  private final AtomicInteger excused = new AtomicInteger();
  private final Semaphore wakeUps = new Semaphore(0);
  private volatile long lastSign = System.nanoTime();
  private volatile boolean stopping;

  Runner(String name) {
    thread = new Thread(this::loop, name);
  }

  /** Calls process() once, and waits as long as its result asks for. */
  abstract void poll() throws InterruptedException;

  void start() {
    touch();
    thread.start();
  }

  /** Interrupts a process() that does not return soon. One that still does not is left behind. */
  void stop() throws InterruptedException {
    stopping = true;
    wake();
    thread.join(RETURN_MS);
    thread.interrupt();
    thread.join(INTERRUPTED_MS);
  }

  /** Sleeps, unless {@link #wake} is or has been called during this poll. */
  void pause(long ms) throws InterruptedException {
    beginWait();
    try {
      if (!stopping) {
        wakeUps.tryAcquire(ms, TimeUnit.MILLISECONDS);
      }
    } finally {
      endWait();
    }
  }

  void wake() {
    if (wakeUps.availablePermits() == 0) {
      wakeUps.release();
    }
  }

  boolean stopping() {
    return stopping;
  }

  /** Notes that the plugin does not hang. */
  void touch() {
    lastSign = System.nanoTime();
  }

  /** Until {@link #endWait}, the plugin waits for sluice, which does not count as hanging. */
  void beginWait() {
    excused.incrementAndGet();
  }

  void endWait() {
    touch();
    excused.decrementAndGet();
  }

  /** Keeps a failure for the next status. */
  void report(Failure latest) {
    failure.set(latest);
  }

  /** Describes what process() threw, and reports it at once if the JVM cannot go on. */
  static Failure caught(Throwable thrown) {
    Failure described = Guard.describe(thrown);
    if (described.fatal) {
      Guard.fatal(described);
    }
    return described;
  }

  /** Writes for how many ms the adapter's plugin has been silent, and its latest failure. */
  static void writeStatus(Encoder out, Adapter adapter) {
    Runner runner = adapter == null ? null : adapter.runner();
    boolean watched = runner != null && runner.excused.get() == 0;
    out.putLong(watched ? TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - runner.lastSign) : 0);
    Failure.writeOptional(out, runner == null ? null : runner.failure.getAndSet(null));
  }

  private void loop() {
    while (!stopping) {
      touch();
      wakeUps.drainPermits();
      try {
        poll();
      } catch (InterruptedException e) {
        continue; // by stop, or by the plugin itself
      }
    }
  }
}
