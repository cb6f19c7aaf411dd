package com.example.flume;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import org.apache.flume.Context;
import org.apache.flume.Event;
import org.apache.flume.serialization.EventSerializer;

/** Writes a heading, some headers and the body of each event, and a count. It buffers until flush. */
public class CsvSerializer implements EventSerializer {
  private final OutputStream out;
  private final String[] columns;
  private final Faults faults;
  private long rows;

  private CsvSerializer(Context context, OutputStream out) {
    this.out = new BufferedOutputStream(out);
    columns = context.getString("columns").split(" ");
    faults = new Faults(context);
  }

  private void print(String text) throws IOException {
    out.write(text.getBytes(StandardCharsets.UTF_8));
  }

  @Override
  public void afterCreate() throws IOException {
    print(String.join(",", columns) + ",body\n");
  }

  @Override
  public void afterReopen() {}

  @Override
  public void write(Event event) throws IOException {
    faults.check(event.getBody());
    for (String column : columns) {
      print(event.getHeaders().getOrDefault(column, "") + ",");
    }
    out.write(event.getBody());
    out.write('\n');
    rows++;
  }

  @Override
  public void flush() throws IOException {
    out.flush();
  }

  @Override
  public void beforeClose() throws IOException {
    print("# " + rows + " rows\n");
    out.flush();
  }

  @Override
  public boolean supportsReopen() {
    return false;
  }

  public static class Builder implements EventSerializer.Builder {
    @Override
    public EventSerializer build(Context context, OutputStream out) {
      return new CsvSerializer(context, out);
    }
  }
}
