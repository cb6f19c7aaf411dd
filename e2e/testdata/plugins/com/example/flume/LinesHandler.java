package com.example.flume;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.servlet.http.HttpServletRequest;
import org.apache.flume.Context;
import org.apache.flume.Event;
import org.apache.flume.event.EventBuilder;
import org.apache.flume.source.http.HTTPBadRequestException;
import org.apache.flume.source.http.HTTPSourceHandler;

/** Makes an event of each line of a request, which must have the parameter app. */
public class LinesHandler implements HTTPSourceHandler {
  private String copied;
  private Faults faults;

  @Override
  public void configure(Context context) {
    copied = context.getString("copyHeader");
    faults = new Faults(context);
  }

  @Override
  public List<Event> getEvents(HttpServletRequest request) throws IOException {
    if (request.getParameter("app") == null) {
      throw new HTTPBadRequestException("the parameter app is missing");
    }
    Map<String, String> headers = new HashMap<>();
    headers.put("app", request.getParameter("app"));
    headers.put("request", request.getMethod() + " " + request.getRequestURI() + "?" + request.getQueryString());
    headers.put("client", request.getRemoteAddr());
    headers.put("length", Integer.toString(request.getContentLength()));
    headers.put(copied, request.getHeader(copied));
    List<Event> events = new ArrayList<>();
    BufferedReader reader = request.getReader();
    for (String line; (line = reader.readLine()) != null; ) {
      Event event = EventBuilder.withBody(line, StandardCharsets.UTF_8, headers);
      faults.check(event.getBody());
      events.add(event);
    }
    return events;
  }
}
