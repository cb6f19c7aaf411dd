import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Two consumers of "numbers" that each print the next COUNT records: a member of a group, and one that
 * keeps its offset and leader epoch in FILE. Either fails if its position is refused.
 *
 *   java -cp 'DIR/*' Moved.java HOST:PORT FILE COUNT
 */
public class Moved {
    static final TopicPartition NUMBERS = new TopicPartition("numbers", 0);

    public static void main(String[] args) throws Exception {
        Path file = Path.of(args[1]);
        int count = Integer.parseInt(args[2]);
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0], "enable.auto.commit", false,
            "max.poll.records", 1, "auto.offset.reset", Files.exists(file) ? "none" : "earliest"));
        try (var own = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            own.assign(List.of(NUMBERS));
            if (Files.exists(file)) {
                String[] kept = Files.readString(file).split(" ");
                own.seek(NUMBERS, new OffsetAndMetadata(Long.parseLong(kept[0]), Optional.of(Integer.parseInt(kept[1])), ""));
            }
            var last = print("own", own, count);
            Files.writeString(file, (last.offset() + 1) + " " + last.leaderEpoch().orElseThrow());
        }
        config.put("group.id", "moved");
        try (var member = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            member.subscribe(List.of(NUMBERS.topic()));
            print("group", member, count);
            member.commitSync();
        }
    }

    static ConsumerRecord<String, String> print(String who, Consumer<String, String> consumer, int count) {
        for (;;) {
            for (var r : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println(who + " " + r.value());
                if (--count == 0) return r;
            }
        }
    }
}
