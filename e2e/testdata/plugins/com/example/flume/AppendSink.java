package com.example.flume;

import java.io.ByteArrayOutputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.TreeMap;
import org.apache.flume.Channel;
import org.apache.flume.Context;
import org.apache.flume.Event;
import org.apache.flume.EventDeliveryException;
import org.apache.flume.FlumeException;
import org.apache.flume.Transaction;
import org.apache.flume.conf.Configurable;
import org.apache.flume.instrumentation.SinkCounter;
import org.apache.flume.sink.AbstractSink;

/** Appends each batch to a file and then commits it. Its last line says that it was stopped. */
public class AppendSink extends AbstractSink implements Configurable {
  private String file;
  private int batchSize;
  private Faults faults;
  private SinkCounter counter;
  private FileOutputStream out;

  @Override
  public void configure(Context context) {
    file = context.getString("file");
    batchSize = context.getInteger("batchSize", 100);
    faults = new Faults(context);
    counter = new SinkCounter(getName());
  }

  @Override
  public synchronized void start() {
    try {
      out = new FileOutputStream(file, true);
    } catch (IOException e) {
      throw new FlumeException(e);
    }
    counter.start();
    super.start();
  }

  @Override
  public synchronized void stop() {
    try (FileOutputStream closing = out) {
      closing.write((getName() + " of " + getChannel().getName() + " stopped\n").getBytes(StandardCharsets.UTF_8));
    } catch (IOException e) {
      throw new FlumeException(e);
    }
    counter.stop();
    super.stop();
  }

  @Override
  public Status process() throws EventDeliveryException {
    Channel channel = getChannel();
    Transaction transaction = channel.getTransaction();
    transaction.begin();
    try {
      ByteArrayOutputStream batch = new ByteArrayOutputStream();
      int taken = 0;
      for (Event event; taken < batchSize && (event = channel.take()) != null; taken++) {
        faults.check(event.getBody());
        batch.write((new TreeMap<>(event.getHeaders()) + "\t").getBytes(StandardCharsets.UTF_8));
        batch.write(event.getBody());
        batch.write('\n');
      }
      batch.writeTo(out);
      transaction.commit();
      counter.addToEventDrainSuccessCount(taken);
      return taken == 0 ? Status.BACKOFF : Status.READY;
    } catch (Throwable t) {
      transaction.rollback();
      if (t instanceof Error) {
        throw (Error) t;
      }
      throw new EventDeliveryException("cannot append to " + file, t);
    } finally {
      transaction.close();
    }
  }
}
