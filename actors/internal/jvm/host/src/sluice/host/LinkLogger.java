package sluice.host;

import org.slf4j.helpers.FormattingTuple;
import org.slf4j.helpers.MarkerIgnoringBase;
import org.slf4j.helpers.MessageFormatter;

/** An SLF4J logger that writes to sluice's log. */
public final class LinkLogger extends MarkerIgnoringBase {
  private static final long serialVersionUID = 1;

  public LinkLogger(String name) {
    this.name = name;
  }

  private void log(int level, String message, Throwable thrown) {
    Log.write(level, name, message, thrown);
  }

  private void format(int level, String format, Object... args) {
    if (!Hive.noteSkip(name, format, args) && Log.enabled(level)) {
      FormattingTuple text = MessageFormatter.arrayFormat(format, args);
      log(level, text.getMessage(), text.getThrowable());
    }
  }

  @Override public boolean isTraceEnabled() { return Log.enabled(Log.TRACE); }
  @Override public void trace(String message) { log(Log.TRACE, message, null); }
  @Override public void trace(String message, Throwable thrown) { log(Log.TRACE, message, thrown); }
  @Override public void trace(String format, Object a) { format(Log.TRACE, format, a); }
  @Override public void trace(String format, Object a, Object b) { format(Log.TRACE, format, a, b); }
  @Override public void trace(String format, Object... args) { format(Log.TRACE, format, args); }

  @Override public boolean isDebugEnabled() { return Log.enabled(Log.DEBUG); }
  @Override public void debug(String message) { log(Log.DEBUG, message, null); }
  @Override public void debug(String message, Throwable thrown) { log(Log.DEBUG, message, thrown); }
  @Override public void debug(String format, Object a) { format(Log.DEBUG, format, a); }
  @Override public void debug(String format, Object a, Object b) { format(Log.DEBUG, format, a, b); }
  @Override public void debug(String format, Object... args) { format(Log.DEBUG, format, args); }

  @Override public boolean isInfoEnabled() { return Log.enabled(Log.INFO); }
  @Override public void info(String message) { log(Log.INFO, message, null); }
  @Override public void info(String message, Throwable thrown) { log(Log.INFO, message, thrown); }
  @Override public void info(String format, Object a) { format(Log.INFO, format, a); }
  @Override public void info(String format, Object a, Object b) { format(Log.INFO, format, a, b); }
  @Override public void info(String format, Object... args) { format(Log.INFO, format, args); }

  @Override public boolean isWarnEnabled() { return Log.enabled(Log.WARN); }
  @Override public void warn(String message) { log(Log.WARN, message, null); }
  @Override public void warn(String message, Throwable thrown) { log(Log.WARN, message, thrown); }
  @Override public void warn(String format, Object a) { format(Log.WARN, format, a); }
  @Override public void warn(String format, Object a, Object b) { format(Log.WARN, format, a, b); }
  @Override public void warn(String format, Object... args) { format(Log.WARN, format, args); }

  @Override public boolean isErrorEnabled() { return Log.enabled(Log.ERROR); }
  @Override public void error(String message) { log(Log.ERROR, message, null); }
  @Override public void error(String message, Throwable thrown) { log(Log.ERROR, message, thrown); }
  @Override public void error(String format, Object a) { format(Log.ERROR, format, a); }
  @Override public void error(String format, Object a, Object b) { format(Log.ERROR, format, a, b); }
  @Override public void error(String format, Object... args) { format(Log.ERROR, format, args); }
}
