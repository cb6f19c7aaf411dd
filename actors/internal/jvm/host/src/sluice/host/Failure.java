package sluice.host;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.Map;

/** Describes what went wrong, for Go's Error. */
final class Failure {
  private static final int TEXT_MAX = 32 << 10;
  private static final int CAUSES_MAX = 32;

  /** Whether the JVM must be restarted. */
  final boolean fatal;
  final String summary;
  final String stack;

  Failure(boolean fatal, String summary, String stack) {
    this.fatal = fatal;
    this.summary = summary;
    this.stack = stack;
  }

  /** A plugin broke Flume's contract. The message says it all. */
  static final class Misuse extends RuntimeException {
    private static final long serialVersionUID = 1;

    Misuse(String message) {
      super(message, null, false, false);
    }
  }

  /** Names the plugin that threw, where an adapter has several. */
  static final class In extends RuntimeException {
    private static final long serialVersionUID = 1;

    In(String plugin, Throwable cause) {
      super(plugin, cause, false, false);
    }
  }

  static Failure of(Throwable thrown) {
    if (thrown instanceof In) {
      return of(thrown.getCause()).prefixed(thrown.getMessage() + ": ");
    }
    if (thrown instanceof Misuse) {
      return new Failure(false, thrown.getMessage(), "");
    }
    boolean fatal = thrown instanceof Error;
    Throwable root = thrown;
    for (int i = 0; i < CAUSES_MAX && root.getCause() != null; i++) {
      root = root.getCause();
      fatal |= root instanceof OutOfMemoryError;
    }
    String summary = thrown.toString();
    if (!summary.contains(root.toString()) && !(root instanceof ClassNotFoundException && thrown instanceof NoClassDefFoundError)) {
      summary += ", caused by " + root;
    }
    return new Failure(fatal, summary, stackOf(thrown));
  }

  Failure prefixed(String prefix) {
    return new Failure(fatal, prefix + summary, stack);
  }

  Encoder writeTo(Encoder out) {
    return out.putBool(fatal).putString(cut(summary)).putString(cut(stack));
  }

  /** Writes a failure that may be absent. */
  static void writeOptional(Encoder out, Failure failure) {
    out.putBool(failure != null);
    if (failure != null) {
      failure.writeTo(out);
    }
  }

  /** Returns, or throws, the cause of an exception that only wraps it. */
  static Exception causeOf(Exception e) {
    if (e.getCause() instanceof Error) {
      throw (Error) e.getCause();
    }
    return e.getCause() instanceof Exception ? (Exception) e.getCause() : e;
  }

  static String stackOf(Throwable thrown) {
    StringWriter text = new StringWriter();
    thrown.printStackTrace(new PrintWriter(text));
    return text.toString();
  }

  static String stackOf(Thread thread, StackTraceElement[] frames) {
    StringBuilder text = new StringBuilder("thread \"" + thread.getName() + "\" " + thread.getState() + "\n");
    for (StackTraceElement frame : frames) {
      text.append("\tat ").append(frame).append('\n');
    }
    return text.toString();
  }

  /** The stacks of the threads that are in a plugin's code, those that the host called first. */
  static String pluginThreads() {
    StringBuilder called = new StringBuilder();
    StringBuilder own = new StringBuilder();
    for (Map.Entry<Thread, StackTraceElement[]> thread : Thread.getAllStackTraces().entrySet()) {
      boolean host = false;
      boolean plugin = false;
      for (StackTraceElement frame : thread.getValue()) {
        host |= frame.getClassName().startsWith("sluice.host.");
        plugin |= !frame.getClassName().matches("(java|jdk|sun|sluice\\.host)\\..*");
      }
      if (plugin) {
        (host ? called : own).append(stackOf(thread.getKey(), thread.getValue()));
      }
    }
    return called.append(own).toString();
  }

  static String cut(String text) {
    return text.length() <= TEXT_MAX ? text : text.substring(0, TEXT_MAX) + "...";
  }
}
