import java.io.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * A member of the share group "workers", which reads "jobs". It appends "received JOB" to JOURNAL for each
 * delivery, and then "released", "accepted" or, if the broker has not confirmed that, "unconfirmed".
 * It ends once STOP-FILE exists. With "release" it first releases every other job of one poll.
 *
 *   java -cp 'DIR/*' Worker.java CLIENT-PROPERTIES STOP-FILE JOURNAL accept|release
 */
public class Worker {
    public static void main(String[] args) throws Exception {
        Properties config = new Properties();
        config.load(Files.newBufferedReader(Path.of(args[0])));
        config.putAll(Map.of("group.id", "workers", "share.acknowledgement.mode", "explicit"));
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
             var journal = new PrintWriter(new FileWriter(args[2], true), true)) {
            consumer.subscribe(List.of("jobs"));
            while (!Files.exists(Path.of(args[1]))) {
                work(consumer, journal, false);
            }
            boolean release = args[3].equals("release");
            while (release) {
                release = work(consumer, journal, true) < 4;
            }
        }
    }

    /** Handles one poll, and returns its number of jobs. */
    static int work(ShareConsumer<String, String> consumer, PrintWriter journal, boolean release) {
        var jobs = consumer.poll(Duration.ofMillis(500));
        List<ConsumerRecord<String, String>> accepted = new ArrayList<>();
        for (var job : jobs) {
            journal.println("received " + job.value());
            if (release && job.offset() % 2 == 0) {
                consumer.acknowledge(job, AcknowledgeType.RELEASE);
                journal.println("released " + job.value());
            } else {
                consumer.acknowledge(job, AcknowledgeType.ACCEPT);
                accepted.add(job);
            }
        }
        Set<Integer> confirmed = new HashSet<>();
        consumer.commitSync().forEach((partition, error) -> {
            if (error.isEmpty()) confirmed.add(partition.partition());
        });
        for (var job : accepted) {
            journal.println((confirmed.contains(job.partition()) ? "accepted " : "unconfirmed ") + job.value());
        }
        return jobs.count();
    }
}
