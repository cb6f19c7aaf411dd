package com.example.flume;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.apache.flume.Context;
import org.apache.flume.Event;
import org.apache.flume.event.EventBuilder;
import org.apache.flume.serialization.EventDeserializer;
import org.apache.flume.serialization.ResettableInputStream;

/** Reads records that end with a delimiter, and notes where each began. */
public class RecordDeserializer implements EventDeserializer {
  private final ResettableInputStream in;
  private final char delimiter;
  private final Faults faults;

  private RecordDeserializer(Context context, ResettableInputStream in) {
    this.in = in;
    delimiter = context.getString("delimiter").charAt(0);
    faults = new Faults(context);
  }

  @Override
  public Event readEvent() throws IOException {
    long position = in.tell();
    StringBuilder record = new StringBuilder();
    int c;
    while ((c = in.readChar()) != -1 && c != delimiter) {
      record.append((char) c);
    }
    if (c == -1 && record.length() == 0) {
      return null;
    }
    Event event = EventBuilder.withBody(record.toString(), StandardCharsets.UTF_8, Collections.singletonMap("position", Long.toString(position)));
    faults.check(event.getBody());
    return event;
  }

  @Override
  public List<Event> readEvents(int count) throws IOException {
    List<Event> events = new ArrayList<>();
    for (Event event; events.size() < count && (event = readEvent()) != null; ) {
      events.add(event);
    }
    return events;
  }

  @Override
  public void mark() throws IOException {
    in.mark();
  }

  @Override
  public void reset() throws IOException {
    in.reset();
  }

  @Override
  public void close() throws IOException {
    reset();
    in.close();
  }

  public static class Builder implements EventDeserializer.Builder {
    @Override
    public EventDeserializer build(Context context, ResettableInputStream in) {
      return new RecordDeserializer(context, in);
    }
  }
}
