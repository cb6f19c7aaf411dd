import java.nio.file.*;
import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;

/**
 * An application of Kafka Streams: it counts the words of the topic "lines", each exactly once, into
 * "counts". It runs until it is killed, and goes on with what other instances had.
 *
 *   java -cp 'DIR/*' Words.java HOST:PORT|FILE.properties STATE-DIRECTORY [GROUP-PROTOCOL APPLICATION-SERVER]
 */
public class Words {
    public static void main(String[] args) throws Exception {
        StreamsBuilder b = new StreamsBuilder();
        b.stream("lines", Consumed.with(Serdes.String(), Serdes.String()))
            .flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word)
            .count(Named.as("words"), Materialized.as("words"))
            .toStream().mapValues(n -> n.toString()).to("counts", Produced.with(Serdes.String(), Serdes.String()));
        Properties p = new Properties();
        p.putAll(Map.of("bootstrap.servers", args[0], "state.dir", args[1], "application.id", "words",
            "processing.guarantee", "exactly_once_v2", "num.standby.replicas", 1, "num.stream.threads", 2, "session.timeout.ms", 6000,
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
        if (args[0].endsWith(".properties")) {
            p.load(Files.newBufferedReader(Path.of(args[0])));
        }
        if (args.length > 2) {
            p.putAll(Map.of("group.protocol", args[2], "application.server", args[3]));
        }
        if ("streams".equals(p.get("group.protocol"))) { // these are configs of the group then
            p.remove("num.standby.replicas");
            p.remove("session.timeout.ms");
        }
        KafkaStreams words = new KafkaStreams(b.build(), p);
        words.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(words::close));
        words.start();
    }
}
