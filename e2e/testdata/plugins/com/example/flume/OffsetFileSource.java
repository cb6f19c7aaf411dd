package com.example.flume;

import com.google.common.base.Preconditions;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import org.apache.flume.Context;
import org.apache.flume.Event;
import org.apache.flume.EventDeliveryException;
import org.apache.flume.PollableSource;
import org.apache.flume.conf.Configurable;
import org.apache.flume.event.EventBuilder;
import org.apache.flume.instrumentation.SourceCounter;
import org.apache.flume.source.AbstractSource;

/** A pollable source: it follows a file, and saves its offset once the channel has a batch. */
public class OffsetFileSource extends AbstractSource implements Configurable, PollableSource {
  private Path file;
  private Path offsetFile;
  private int batchSize;
  private Faults faults;
  private SourceCounter counter;

  @Override
  public void configure(Context context) {
    file = Paths.get(Preconditions.checkNotNull(context.getString("file"), "file is required"));
    offsetFile = Paths.get(file + ".offset");
    batchSize = context.getInteger("batchSize", 100);
    faults = new Faults(context);
    counter = new SourceCounter(getName());
  }

  @Override
  public synchronized void start() {
    counter.start();
    super.start();
  }

  @Override
  public synchronized void stop() {
    counter.stop();
    super.stop();
  }

  @Override
  public Status process() throws EventDeliveryException {
    try (RandomAccessFile in = new RandomAccessFile(file.toFile(), "r")) {
      long offset = Files.exists(offsetFile) ? Long.parseLong(Files.readAllLines(offsetFile).get(0)) : 0;
      byte[] buffer = new byte[1 << 18];
      in.seek(offset);
      int size = in.read(buffer);
      List<Event> events = new ArrayList<>();
      int start = 0;
      for (int i = 0; i < size && events.size() < batchSize; i++) {
        if (buffer[i] == '\n') {
          Event event = EventBuilder.withBody(Arrays.copyOfRange(buffer, start, i));
          event.getHeaders().put("offset", Long.toString(offset + start));
          event.getHeaders().put("source", getName());
          faults.check(event.getBody());
          events.add(event);
          start = i + 1;
        }
      }
      if (events.isEmpty()) {
        return Status.BACKOFF;
      }
      getChannelProcessor().processEventBatch(events);
      counter.addToEventAcceptedCount(events.size());
      Path next = Files.write(Paths.get(offsetFile + ".new"), Collections.singleton(Long.toString(offset + start)), StandardCharsets.UTF_8);
      Files.move(next, offsetFile, StandardCopyOption.ATOMIC_MOVE);
      return Status.READY;
    } catch (IOException e) {
      throw new EventDeliveryException(e);
    }
  }

  @Override
  public long getBackOffSleepIncrement() {
    return 20;
  }

  @Override
  public long getMaxBackOffSleepInterval() {
    return 100;
  }
}
