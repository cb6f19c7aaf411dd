import java.io.*;
import java.lang.reflect.*;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.security.KeyStore;
import java.util.*;
import java.util.concurrent.*;
import javax.crypto.spec.SecretKeySpec;
import org.apache.flume.*;
import org.apache.flume.channel.file.FileChannel;
import org.apache.flume.conf.Configurables;
import org.apache.flume.event.EventBuilder;

/**
 * Drives Flume's own channels with the commands of a script, prints "done", and waits to be
 * killed. scenarios.txt lists the commands.
 */
public class Channels {
  static final List<FileChannel> running = new ArrayList<>();
  static Map<String, ExecutorService> threads; // Flume binds a transaction to its thread
  static Set<String> begun;
  static FileChannel channel;
  static Path dir;
  static int next;

  public static void main(String[] args) throws Exception {
    try {
      for (String line : Files.readAllLines(Paths.get(args[1]))) {
        if (!line.startsWith("#") && !line.isEmpty()) {
          for (String command : line.split(";")) {
            run(Paths.get(args[0]), command.trim().split(" +"));
          }
        }
      }
    } catch (Throwable e) {
      e.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
    System.out.println("done");
    System.in.read();
    Runtime.getRuntime().halt(1);
  }

  static void run(Path root, String[] w) throws Exception {
    switch (w[0]) {
      case "open": open(root.resolve(w[1]), Arrays.copyOfRange(w, 2, w.length)); break;
      case "from": next = Integer.parseInt(w[1]); break;
      case "put": inTransaction(w[1], () -> { for (int n = Integer.parseInt(w[2]); n > 0; n--) channel.put(event(next++)); }); break;
      case "take": inTransaction(w[1], () -> { for (int n = Integer.parseInt(w[2]); n > 0; n--) Objects.requireNonNull(channel.take()); }); break;
      case "commit": end(w[1], Transaction::commit); break;
      case "rollback": end(w[1], Transaction::rollback); break;
      case "checkpoint": checkpoint(); break;
      case "stop": channel.stop(); break;
      case "drain": drain(); break;
      default: throw new IllegalArgumentException(w[0]);
    }
  }

  /** Keeps the properties in channel.properties, where DIR stands for the directory. */
  static void open(Path in, String[] properties) throws Exception {
    dir = Files.createDirectories(in);
    Path file = dir.resolve("channel.properties");
    if (!Files.exists(file)) {
      List<String> lines = new ArrayList<>(Arrays.asList("type=file", "checkpointDir=DIR/checkpoint", "dataDirs=DIR/data"));
      for (String property : properties) {
        lines.removeIf(line -> line.startsWith(property.split("=")[0] + "="));
        lines.add(property);
      }
      Files.write(file, lines);
    }
    Context context = new Context();
    context.put("capacity", "1000");
    context.put("overflowCapacity", "1000");
    context.put("transactionCapacity", "20");
    context.put("checkpointInterval", "3600000");
    context.put("minimumRequiredSpace", "1048576");
    for (String line : Files.readAllLines(file)) {
      context.put(line.split("=")[0], line.split("=")[1].replace("DIR", dir.toString()));
    }
    if (context.containsKey("encryption.activeKey") && !Files.exists(dir.resolve("keys"))) {
      writeKeyStore();
    }
    channel = context.getString("type").equals("file") ? new FileChannel() : new org.apache.flume.channel.SpillableMemoryChannel();
    channel.setName("c" + running.size());
    running.add(channel);
    Configurables.configure(channel, context);
    channel.start();
    threads = new HashMap<>();
    begun = new HashSet<>();
    next = 0;
  }

  static void writeKeyStore() throws Exception {
    char[] password = "test-password".toCharArray();
    KeyStore store = KeyStore.getInstance("jceks");
    store.load(null, null);
    store.setKeyEntry("k", new SecretKeySpec("0123456789abcdef".getBytes(StandardCharsets.UTF_8), "AES"), password, null);
    try (OutputStream out = Files.newOutputStream(dir.resolve("keys"))) {
      store.store(out, password);
    }
    Files.write(dir.resolve("password"), Arrays.asList(new String(password)));
  }

  static Event event(int n) {
    Map<String, String> headers = new HashMap<>();
    if (n % 5 != 4) {
      headers.put("n", Integer.toString(n));
      headers.put("host", n % 2 == 0 ? "z\u00fcrich" : "");
    }
    return EventBuilder.withBody(String.format("event %04d", n), StandardCharsets.UTF_8, headers);
  }

  static void inTransaction(String name, Runnable work) throws Exception {
    boolean first = begun.add(name);
    threads.computeIfAbsent(name, n -> Executors.newSingleThreadExecutor()).submit(() -> {
      if (first) {
        channel.getTransaction().begin();
      }
      work.run();
    }).get();
  }

  static void end(String name, java.util.function.Consumer<Transaction> how) throws Exception {
    inTransaction(name, () -> {
      Transaction transaction = channel.getTransaction();
      how.accept(transaction);
      transaction.close();
    });
    begun.remove(name);
  }

  /** Does what Flume's timer does, once the backup of the last checkpoint is complete. */
  static void checkpoint() throws Exception {
    Field field = FileChannel.class.getDeclaredField("log");
    field.setAccessible(true);
    Object log = field.get(channel);
    Method write = log.getClass().getDeclaredMethod("writeCheckpoint", Boolean.class);
    write.setAccessible(true);
    for (boolean written = false; !written; ) {
      try {
        written = (Boolean) write.invoke(log, true);
      } catch (InvocationTargetException e) {
        if (!String.valueOf(e.getCause().getMessage()).contains("Previous backup")) throw e;
        Thread.sleep(10);
      }
    }
    Path meta = dir.resolve("checkpoint/checkpoint.meta"), backup = dir.resolve("backup");
    while (Files.exists(backup)) {
      try {
        if (Arrays.equals(Files.readAllBytes(meta), Files.readAllBytes(backup.resolve("checkpoint.meta"))) && Files.exists(backup.resolve("backupComplete"))) break;
      } catch (NoSuchFileException e) {
        // it is being copied
      }
      Thread.sleep(10);
    }
  }

  /** Writes the events as Flume's header_and_text serializer does. */
  static void drain() throws Exception {
    List<String> lines = new ArrayList<>();
    for (int before = -1; lines.size() > before; ) {
      before = lines.size();
      inTransaction("drain", () -> {
        Event e;
        for (int n = 0; n < 20 && (e = channel.take()) != null; n++) {
          lines.add(e.getHeaders() + " " + new String(e.getBody(), StandardCharsets.UTF_8));
        }
      });
      end("drain", Transaction::commit);
    }
    Files.write(dir.resolve("delivered.txt"), lines);
  }
}
