package com.example.parts;

import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import javax.servlet.http.HttpServletRequest;
import org.apache.flume.Channel;
import org.apache.flume.Context;
import org.apache.flume.Event;
import org.apache.flume.channel.AbstractChannelSelector;
import org.apache.flume.conf.ComponentConfiguration;
import org.apache.flume.configfilter.AbstractConfigFilter;
import org.apache.flume.event.EventBuilder;
import org.apache.flume.formatter.output.DefaultPathManager;
import org.apache.flume.formatter.output.PathManager;
import org.apache.flume.interceptor.RegexExtractorInterceptorSerializer;
import org.apache.flume.serialization.EventDeserializer;
import org.apache.flume.serialization.EventSerializer;
import org.apache.flume.serialization.ResettableInputStream;
import org.apache.flume.source.http.HTTPSourceHandler;

/** The less common kinds of plugins, and awkward ones of the common kinds. */
public final class Parts {
  private Parts() {}

  /** Makes an event of what the request says about itself. */
  public static class Echo implements HTTPSourceHandler {
    @Override public void configure(Context context) {}

    @Override
    public List<Event> getEvents(HttpServletRequest r) throws IOException {
      Map<String, String> parameters = new TreeMap<>();
      r.getParameterMap().forEach((name, values) -> parameters.put(name, Arrays.toString(values)));
      Object rest = r.getServletPath().equals("/form") ? r.getInputStream().read() : r.getReader().readLine();
      String cookie = r.getCookies() == null ? null : r.getCookies()[1].getValue();
      String text = Arrays.asList(r.getMethod(), r.getProtocol(), r.getRequestURL(), r.getServletPath(), r.getPathInfo(), r.getQueryString(),
          r.getRemoteAddr(), r.getRemoteHost(), r.getServerName(), r.getContentLength(), r.getCharacterEncoding(), parameters, cookie,
          Collections.list(r.getHeaders("x-twice")), r.getDateHeader("Date"), rest).toString();
      return Collections.singletonList(EventBuilder.withBody(text, StandardCharsets.UTF_8));
    }
  }

  /** Sends events of even length to the channel that its property names, and says so in a header. */
  public static class ByLength extends AbstractChannelSelector {
    private Channel even;

    @Override public void configure(Context context) { even = getChannelNameMap().get(context.getString("even")); }
    @Override public List<Channel> getOptionalChannels(Event event) { return Collections.emptyList(); }

    @Override
    public List<Channel> getRequiredChannels(Event event) {
      boolean isEven = event.getBody().length % 2 == 0;
      event.getHeaders().put("even", String.valueOf(isEven));
      List<Channel> chosen = new ArrayList<>(getAllChannels());
      chosen.removeIf(channel -> (channel == even) != isEven);
      return chosen;
    }
  }

  /** Answers each key with its property prefix and the key. */
  public static class Prefixed extends AbstractConfigFilter {
    private String prefix;

    @Override public void initializeWithConfiguration(Map<String, String> properties) { prefix = properties.get("prefix"); }
    @Override public String filter(String key) { return prefix + key; }
  }

  /** A serializer of regex_extractor. */
  public static class Upper implements RegexExtractorInterceptorSerializer {
    @Override public void configure(Context context) {}
    @Override public void configure(ComponentConfiguration configuration) {}
    @Override public String serialize(String value) { return value.toUpperCase(); }
  }

  /** Names the files of file_roll by their number alone. */
  public static class Numbered implements PathManager.Builder {
    @Override
    public PathManager build(Context context) {
      return new DefaultPathManager(context) {
        @Override public File nextFile() { return currentFile = new File(getBaseDirectory(), "n" + getFileIndex().incrementAndGet()); }
      };
    }
  }

  /** Writes a JSON array, which is invalid without its trailer. */
  public static class JsonArray implements EventSerializer.Builder {
    @Override
    public EventSerializer build(Context context, OutputStream out) {
      return new EventSerializer() {
        private String separator = "";

        @Override public void afterCreate() throws IOException { out.write('['); }
        @Override public void afterReopen() {}
        @Override public void flush() {}
        @Override public void beforeClose() throws IOException { out.write(']'); }
        @Override public boolean supportsReopen() { return false; }

        @Override
        public void write(Event event) throws IOException {
          out.write((separator + '"' + new String(event.getBody(), StandardCharsets.UTF_8) + '"').getBytes(StandardCharsets.UTF_8));
          separator = ",";
        }
      };
    }
  }

  /** Reads all lines at once, so that its mark is at the end of the file from the first batch on. */
  public static class ReadAhead implements EventDeserializer.Builder {
    @Override
    public EventDeserializer build(Context context, ResettableInputStream in) {
      return new EventDeserializer() {
        private String[] lines;
        private int next;

        @Override public void mark() throws IOException { in.mark(); }
        @Override public void reset() throws IOException { in.reset(); }
        @Override public void close() throws IOException { in.close(); }

        @Override
        public Event readEvent() throws IOException {
          if (lines == null) {
            StringBuilder text = new StringBuilder();
            for (int c = in.readChar(); c >= 0; c = in.readChar()) {
              text.append((char) c);
            }
            lines = text.toString().split("\n");
          }
          return next < lines.length ? EventBuilder.withBody(lines[next++], StandardCharsets.UTF_8) : null;
        }

        @Override
        public List<Event> readEvents(int most) throws IOException {
          List<Event> events = new ArrayList<>();
          for (Event event; events.size() < most && (event = readEvent()) != null; ) {
            events.add(event);
          }
          return events;
        }
      };
    }
  }
}
