package com.example.flume;

import java.util.List;
import org.apache.flume.Context;
import org.apache.flume.Event;
import org.apache.flume.interceptor.Interceptor;

/** Drops events that are not JSON, by removing them from the list that it was given. */
public class ETLInterceptor implements Interceptor {
  @Override
  public void initialize() {}

  @Override
  public Event intercept(Event event) {
    return Json.parse(event.getBody()) == null ? null : event;
  }

  @Override
  public List<Event> intercept(List<Event> events) {
    events.removeIf(event -> intercept(event) == null);
    return events;
  }

  @Override
  public void close() {}

  public static class Builder implements Interceptor.Builder {
    @Override
    public void configure(Context context) {}

    @Override
    public Interceptor build() {
      return new ETLInterceptor();
    }
  }
}
