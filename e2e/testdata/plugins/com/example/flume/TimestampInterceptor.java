package com.example.flume;

import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.List;
import org.apache.flume.Context;
import org.apache.flume.Event;
import org.apache.flume.interceptor.Interceptor;

/** Copies the JSON field ts to the header timestamp, and drops events that are not JSON. */
public class TimestampInterceptor implements Interceptor {
  @Override
  public void initialize() {}

  @Override
  public Event intercept(Event event) {
    JsonObject json = Json.parse(event.getBody());
    if (json == null) {
      return null;
    }
    event.getHeaders().put("timestamp", json.get("ts").getAsString());
    return event;
  }

  @Override
  public List<Event> intercept(List<Event> events) {
    List<Event> kept = new ArrayList<>(events.size());
    for (Event event : events) {
      if (intercept(event) != null) {
        kept.add(event);
      }
    }
    return kept;
  }

  @Override
  public void close() {}

  public static class Builder implements Interceptor.Builder {
    @Override
    public void configure(Context context) {}

    @Override
    public Interceptor build() {
      return new TimestampInterceptor();
    }
  }
}
