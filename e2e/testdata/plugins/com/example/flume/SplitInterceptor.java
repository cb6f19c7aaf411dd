package com.example.flume;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.flume.Context;
import org.apache.flume.Event;
import org.apache.flume.event.EventBuilder;
import org.apache.flume.interceptor.Interceptor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Splits bodies at a separator, numbers the parts, and adds the headers under "add.". */
public class SplitInterceptor implements Interceptor {
  private static final Logger log = LoggerFactory.getLogger(SplitInterceptor.class);

  private final Context context;
  private Map<String, String> added;
  private Faults faults;
  private long count;

  private SplitInterceptor(Context context) {
    this.context = context;
  }

  @Override
  public void initialize() {
    added = context.getSubProperties("add.");
    faults = new Faults(context);
    log.info("adding {}", added);
  }

  @Override
  public Event intercept(Event event) {
    faults.check(event.getBody());
    event.getHeaders().putAll(added);
    event.getHeaders().remove("secret");
    event.getHeaders().put("number", Long.toString(++count));
    return event;
  }

  @Override
  public List<Event> intercept(List<Event> events) {
    List<Event> parts = new ArrayList<>();
    for (Event event : events) {
      for (String part : new String(event.getBody(), StandardCharsets.UTF_8).split(context.getString("separator", ";"))) {
        parts.add(intercept(EventBuilder.withBody(part, StandardCharsets.UTF_8, event.getHeaders())));
      }
    }
    return parts;
  }

  @Override
  public void close() {
    log.info("made {} events", count);
  }

  public static class Builder implements Interceptor.Builder {
    private Context context;

    @Override
    public void configure(Context context) {
      this.context = context;
    }

    @Override
    public Interceptor build() {
      return new SplitInterceptor(context);
    }
  }
}
