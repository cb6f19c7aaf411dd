package com.example.flume;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.Collections;
import org.apache.flume.ChannelException;
import org.apache.flume.Context;
import org.apache.flume.Event;
import org.apache.flume.EventDrivenSource;
import org.apache.flume.conf.Configurable;
import org.apache.flume.event.EventBuilder;
import org.apache.flume.source.AbstractSource;

/**
 * An event-driven source: a thread of its own puts the lines of each file in a directory, one
 * at a time, and then deletes the file.
 */
public class QueueSource extends AbstractSource implements Configurable, EventDrivenSource {
  private File directory;
  private Faults faults;
  private Thread thread;

  @Override
  public void configure(Context context) {
    directory = new File(context.getString("directory"));
    faults = new Faults(context);
  }

  @Override
  public synchronized void start() {
    thread = new Thread(this::consume, "queue-" + getName());
    thread.start();
    super.start();
  }

  @Override
  public synchronized void stop() {
    thread.interrupt();
    super.stop();
  }

  private void consume() {
    try {
      while (true) {
        try {
          drain();
        } catch (ChannelException e) {
          // The file is still there, for the next round.
        }
        Thread.sleep(20);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void drain() throws IOException {
    File[] files = directory.listFiles();
    Arrays.sort(files);
    for (File file : files) {
      for (String line : new String(Files.readAllBytes(file.toPath()), StandardCharsets.UTF_8).split("\n")) {
        Event event = EventBuilder.withBody(line, StandardCharsets.UTF_8, Collections.singletonMap("file", file.getName()));
        faults.check(event.getBody());
        getChannelProcessor().processEvent(event);
      }
      Files.delete(file.toPath());
    }
  }
}
