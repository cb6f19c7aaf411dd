package sluice.host;

import org.apache.flume.Sink;

/** Keeps Flume's Hive sink from losing events that it commits. */
final class Hive {
  private static final String SINK = "org.apache.flume.sink.hive.HiveSink";
  private static final String WRITER = "org.apache.flume.sink.hive.HiveWriter";

  /** That of this JVM's sink, if it is the Hive sink. */
  private static volatile SinkQueue queue;

  private Hive() {}

  static void prepare(Sink sink, SinkQueue sinkQueue) throws ReflectiveOperationException {
    for (Class<?> type = sink.getClass(); type != null; type = type.getSuperclass()) {
      if (type.getName().equals(SINK)) {
        queue = sinkQueue;
        disableLocalChecksums();
      }
    }
  }

  /** With checksums, Hadoop's local file system ignores hflush, and committed rows end with the JVM. */
  private static void disableLocalChecksums() throws ReflectiveOperationException {
    Class<?> configuration = Class.forName("org.apache.hadoop.conf.Configuration");
    Class<?> fileSystem = Class.forName("org.apache.hadoop.fs.FileSystem");
    Object cached = fileSystem.getMethod("getLocal", configuration).invoke(null, configuration.getConstructor().newInstance());
    fileSystem.getMethod("setWriteChecksum", boolean.class).invoke(cached, false);
  }

  /**
   * Reports whether a log record says that the sink skips an event, and tells the queue. That
   * record, whose arguments are the reason and the body, is the only sign of it.
   */
  static boolean noteSkip(String logger, String format, Object[] args) {
    if (queue == null || !WRITER.equals(logger) || !format.startsWith("Parse failed") || args.length != 2) {
      return false;
    }
    queue.skip(String.valueOf(args[1]), String.valueOf(args[0]));
    return true;
  }
}
