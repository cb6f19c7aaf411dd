package sluice.host;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.flume.EventDeliveryException;
import org.apache.flume.Sink;
import org.apache.flume.SinkProcessor;
import org.apache.flume.conf.Configurables;
import org.apache.flume.sink.AbstractSink;

/**
 * Runs a SinkProcessor over proxies of sluice's sinks. The process() of a proxy is a step that
 * waits until sluice has run the real sink. No event passes through this JVM.
 */
final class Processor implements Adapter {
  // The steps that name no sink, and the outcomes of a step. processor_java.go knows them.
  private static final int BUSY = -1;
  private static final int BACKOFF = -2;
  private static final int DELIVERED = 1;
  private static final int FAILED = 2;

  private static final long WAIT_MS = 500;

  private static final class Step {
    final int sink;
    final Failure failure;
    final CompletableFuture<Integer> outcome = new CompletableFuture<>();

    Step(int sink, Failure failure) {
      this.sink = sink;
      this.failure = failure;
    }
  }

  private final SinkProcessor processor;
  private final Runner poller = new Poller();
  private final BlockingQueue<Step> steps = new LinkedBlockingQueue<>();
  private volatile Step current;
  private volatile boolean asked; // a sink was called during this process()

  Processor(Peer peer, Decoder in) throws Exception {
    Component component = new Component(in);
    List<Sink> sinks = new ArrayList<>();
    for (int n = in.getInt(); n > 0; n--) {
      Sink sink = new Proxy(sinks.size());
      sink.setName(in.getString());
      sink.setChannel(new NamedChannel(0, in.getString()));
      sinks.add(sink);
    }
    processor = component.create(SinkProcessor.class);
    processor.setSinks(sinks);
    Configurables.configure(processor, component.context);
    processor.start();
    poller.start();
  }

  /** Ends the current step with an outcome, and replies with the next. */
  @Override
  public void call(int op, Decoder in, Encoder out) throws InterruptedException {
    if (current != null) {
      current.outcome.complete(in.getInt());
    }
    Step next = steps.poll(WAIT_MS, TimeUnit.MILLISECONDS);
    current = next;
    Failure.writeOptional(out.putInt(next == null ? BUSY : next.sink), next == null ? null : next.failure);
  }

  private int await(Step step) throws InterruptedException {
    poller.beginWait();
    try {
      steps.add(step);
      return poller.stopping() ? 0 : step.outcome.get();
    } catch (ExecutionException e) {
      throw new IllegalStateException(e);
    } finally {
      poller.endWait();
    }
  }

  @Override
  public Runner runner() {
    return poller;
  }

  @Override
  public void close() throws InterruptedException {
    poller.stop();
    if (current != null) {
      steps.add(current);
    }
    steps.forEach(step -> step.outcome.complete(0)); // of the processor's own threads
    processor.stop();
  }

  private final class Proxy extends AbstractSink {
    private final int index;

    Proxy(int index) {
      this.index = index;
    }

    @Override
    public Status process() throws EventDeliveryException {
      asked = true;
      try {
        int outcome = await(new Step(index, null));
        if (outcome == FAILED) {
          throw new EventDeliveryException("sink " + getName() + " failed; sluice's log has the reason");
        }
        return outcome == DELIVERED ? Status.READY : Status.BACKOFF;
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return Status.BACKOFF;
      }
    }
  }

  private final class Poller extends Runner {
    Poller() {
      super("SinkRunner-processor");
    }

    /** sluice does the waiting, since it knows when events arrive. */
    @Override
    void poll() throws InterruptedException {
      Failure failure = null;
      asked = false;
      try {
        if (processor.process() == Sink.Status.READY && asked) {
          return;
        }
      } catch (Throwable thrown) {
        failure = caught(thrown);
      }
      await(new Step(BACKOFF, failure));
    }
  }
}
