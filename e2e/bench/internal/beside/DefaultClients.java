import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * DefaultClients PROPERTIES TOPIC VALUES SIZE PRODUCERS GROUPS produces pieces of the file VALUES as fast as it goes,
 * while each group reads them. It keeps printing how many are acknowledged, and how many the slowest group has read.
 * When its input ends, it stops producing and lets the groups catch up.
 */
public final class DefaultClients {
  /** Producers pause this many records ahead of the slowest group, so the rate is one that can last. */
  private static final long MAX_LAG = 100_000;

  private static final AtomicLong sent = new AtomicLong();
  private static final Properties config = new Properties();
  private static final AtomicLong acknowledged = new AtomicLong();
  private static final List<AtomicLong> readByGroup = new ArrayList<>();
  private static volatile boolean stopping;
  private static volatile boolean flushed;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, e) -> fail(e));
    try (Reader in = Files.newBufferedReader(Path.of(args[0]))) {
      config.load(in);
    }
    String topic = args[1];
    byte[][] values = split(Files.readAllBytes(Path.of(args[2])), Integer.parseInt(args[3]));
    Thread[] producers = new Thread[Integer.parseInt(args[4])];
    Thread[] consumers = new Thread[Integer.parseInt(args[5])];

    CountDownLatch joined = new CountDownLatch(consumers.length);
    for (int i = 0; i < consumers.length; i++) {
      String group = topic + "-" + i;
      AtomicLong read = new AtomicLong();
      readByGroup.add(read);
      consumers[i] = start(() -> consume(topic, group, joined, read));
    }
    joined.await();
    Arrays.setAll(producers, i -> start(() -> produce(topic, values)));
    Thread reporter = start(() -> {
      while (!stopping) {
        report();
        LockSupport.parkNanos(20_000_000);
      }
    });

    System.in.readAllBytes();
    stopping = true;
    reporter.join();
    join(producers);
    flushed = true;
    join(consumers);
    report();
  }

  private static void produce(String topic, byte[][] values) {
    Callback count = (metadata, e) -> {
      if (e != null) {
        fail(e);
      }
      acknowledged.incrementAndGet();
    };
    try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
      for (int i = 0; !stopping; i = (i + 1) % values.length) {
        for (long n = sent.incrementAndGet(); n - slowestGroup() > MAX_LAG; ) {
          LockSupport.parkNanos(2_000_000);
        }
        producer.send(new ProducerRecord<>(topic, values[i]), count);
      }
    }
  }

  private static void consume(String topic, String group, CountDownLatch joined, AtomicLong read) {
    Properties own = (Properties) config.clone();
    own.put("group.id", group);
    try (var consumer = new KafkaConsumer<>(own, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.subscribe(List.of(topic));
      while (consumer.assignment().isEmpty()) {
        consumer.poll(Duration.ofMillis(100));
      }
      consumer.assignment().forEach(consumer::position); // a new group begins at the end
      joined.countDown();
      while (!flushed || read.get() < acknowledged.get()) {
        read.addAndGet(consumer.poll(Duration.ofMillis(100)).count());
      }
    }
  }

  private static void report() {
    System.out.println(acknowledged.get() + " " + slowestGroup());
  }

  private static long slowestGroup() {
    long least = Long.MAX_VALUE;
    for (AtomicLong read : readByGroup) {
      least = Math.min(least, read.get());
    }
    return least;
  }

  private static byte[][] split(byte[] text, int size) {
    byte[][] values = new byte[text.length / size][];
    Arrays.setAll(values, i -> Arrays.copyOfRange(text, i * size, (i + 1) * size));
    return values;
  }

  private static Thread start(Runnable work) {
    Thread thread = new Thread(work);
    thread.start();
    return thread;
  }

  private static void join(Thread[] threads) throws InterruptedException {
    for (Thread thread : threads) {
      thread.join();
    }
  }

  private static void fail(Throwable e) {
    e.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}
