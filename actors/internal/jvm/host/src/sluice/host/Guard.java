package sluice.host;

import java.io.ByteArrayInputStream;
import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.Map;

/** Reports how the JVM ends, and ends it when sluice does. */
final class Guard {
  /** The exit status when not even a report fits the heap. process.go knows it. */
  private static final int OUT_OF_MEMORY = 86;

  private static Link link;
  private static volatile boolean exiting;
  /** Freed to make room for the report of an OutOfMemoryError. */
  private static volatile byte[] reserve = new byte[1 << 20];

  private Guard() {}

  static void install(Link to) {
    link = to;
    System.setIn(new ByteArrayInputStream(new byte[0]));
    Thread.setDefaultUncaughtExceptionHandler(Guard::uncaught);
    Runtime.getRuntime().addShutdownHook(new Thread(Guard::reportExit, "sluice-exit"));
    Thread lifeline = new Thread(Guard::watchStdin, "sluice-lifeline");
    lifeline.setDaemon(true);
    lifeline.start();
  }

  /** Makes room for a report if thrown says that the heap is full. */
  static void makeRoom(Throwable thrown) {
    if (thrown instanceof OutOfMemoryError || thrown.getCause() instanceof OutOfMemoryError) {
      reserve = null;
    }
  }

  /** Is {@link Failure#of}, also when the heap is full. */
  static Failure describe(Throwable thrown) {
    makeRoom(thrown);
    return Failure.of(thrown);
  }

  /** Ends the JVM at sluice's request, with the plugin's shutdown hooks. */
  static void exit() {
    exiting = true;
    System.exit(0);
  }

  /** Has sluice restart the JVM. */
  static void fatal(Failure failure) {
    link.send(Link.FATAL, 0, 0, 0, failure.writeTo(new Encoder()));
  }

  /** A plugin that has lost a thread may never work again, and nothing else would show it. */
  private static void uncaught(Thread thread, Throwable thrown) {
    try {
      fatal(describe(thrown).prefixed("thread \"" + thread.getName() + "\" died: "));
    } catch (OutOfMemoryError e) {
      Runtime.getRuntime().halt(OUT_OF_MEMORY);
    }
  }

  private static void reportExit() {
    if (exiting) {
      return;
    }
    for (Map.Entry<Thread, StackTraceElement[]> thread : Thread.getAllStackTraces().entrySet()) {
      for (StackTraceElement frame : thread.getValue()) {
        if (frame.getClassName().equals("java.lang.Runtime") && frame.getMethodName().equals("exit")) {
          fatal(new Failure(true, "the plugin called System.exit", Failure.stackOf(thread.getKey(), thread.getValue())));
          return;
        }
      }
    }
  }

  /** A byte on standard input asks for the threads' stacks. Its end means that sluice is gone. */
  private static void watchStdin() {
    InputStream stdin = new FileInputStream(FileDescriptor.in);
    try {
      while (stdin.read() >= 0) {
        link.send(Link.THREADS, 0, 0, 0, new Encoder().putString(Failure.cut(Failure.pluginThreads())));
      }
    } catch (IOException e) {
      e.printStackTrace();
    }
    Runtime.getRuntime().halt(1);
  }
}
