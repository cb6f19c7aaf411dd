package sluice.host;

/** Sends log records to sluice. The levels are those of Go's log/slog. */
final class Log {
  static final int TRACE = -8;
  static final int DEBUG = -4;
  static final int INFO = 0;
  static final int WARN = 4;
  static final int ERROR = 8;

  static volatile int threshold = INFO;
  static volatile Link link;

  private Log() {}

  static boolean enabled(int level) {
    return level >= threshold;
  }

  static void write(int level, String logger, String message, Throwable thrown) {
    if (!enabled(level)) {
      return;
    }
    String text = logger + ": " + message + (thrown == null ? "" : "\n" + Failure.stackOf(thrown));
    if (link == null) { // a Java agent logs before main
      System.err.println(text);
      return;
    }
    link.send(Link.LOG, 0, 0, 0, new Encoder().putInt(level).putString(Failure.cut(text)));
  }
}
