import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.flink.api.common.JobID;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.*;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.runtime.minicluster.*;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.Collector;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * A Flink job: it counts the words of "flink-plain" and "flink-txn", each exactly once, into "flink-counts".
 * Once STOP-FILE exists it stops with a savepoint in DIR. The settings are Flink's, and uid.TOPIC for the
 * uid of that topic's source or sink. Flink loads classes by name, so compile this file first.
 *
 *   java FlinkWords CLIENT-PROPERTIES STOP-FILE DIR [SETTING=VALUE...]
 */
public class FlinkWords {
    static final Properties client = new Properties();
    static final Semaphore counted = new Semaphore(0);
    static final Map<String, String> settings = new HashMap<>(Map.of(
        "parallelism.default", "2", "heartbeat.timeout", "600000", "pekko.ask.timeout", "5 min",
        "rest.bind-address", "127.0.0.1", "rest.bind-port", "0", "jobmanager.bind-host", "127.0.0.1", "taskmanager.bind-host", "127.0.0.1",
        "restart-strategy.type", "fixed-delay", "restart-strategy.fixed-delay.attempts", "3"));

    public static void main(String[] args) throws Exception {
        client.load(Files.newBufferedReader(Path.of(args[0])));
        for (String setting : Arrays.copyOfRange(args, 3, args.length)) {
            String[] pair = setting.split("=", 2);
            settings.put(pair[0], pair[1]);
        }
        var config = Configuration.fromMap(settings);
        try (var cluster = new MiniCluster(new MiniClusterConfiguration.Builder().setConfiguration(config).setNumSlotsPerTaskManager(2).build())) {
            cluster.start();
            JobID job = cluster.submitJob(define(config).getStreamGraph().getJobGraph()).get().getJobID();
            checkpointUntil(Path.of(args[1]), cluster, job);
            // A savepoint holds a commit to repeat only if a record came after the last checkpoint.
            counted.drainPermits();
            counted.acquire();
            cluster.stopWithSavepoint(job, Path.of(args[2]).toUri().toString(), false, SavepointFormatType.CANONICAL).get();
        }
    }

    static void checkpointUntil(Path stop, MiniCluster cluster, JobID job) throws Exception {
        var result = cluster.requestJobResult(job);
        while (!Files.exists(stop)) {
            Thread.sleep(1000);
            if (result.isDone()) throw result.get().getSerializedThrowable().orElseThrow();
            cluster.triggerCheckpoint(job).exceptionally(whileTasksStart -> null).get();
        }
    }

    static StreamExecutionEnvironment define(Configuration config) {
        var env = new StreamExecutionEnvironment(config);
        long never = TimeUnit.DAYS.toMillis(365); // checkpointUntil triggers them
        env.enableCheckpointing(never);
        KafkaRecordSerializationSchema<String[]> serializer =
            (count, context, time) -> new ProducerRecord<>("flink-counts", count[0].getBytes(), count[1].getBytes());
        var sink = KafkaSink.<String[]>builder().setKafkaProducerConfig(client).setRecordSerializer(serializer)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix("flink").build();
        source(env, "flink-plain").union(source(env, "flink-txn"))
            .flatMap((String line, Collector<String> out) -> List.of(line.split(" ")).forEach(out::collect), Types.STRING).uid("split")
            .keyBy(word -> word, Types.STRING).map(new Count()).uid("count")
            .sinkTo(sink).uid(uid("flink-counts"));
        return env;
    }

    static DataStream<String> source(StreamExecutionEnvironment env, String topic) {
        boolean restored = settings.containsKey("execution.state-recovery.path");
        var source = KafkaSource.<String>builder().setProperties(client).setTopics(topic).setGroupId("flink").setClientIdPrefix(topic)
            .setProperty("isolation.level", "read_committed").setValueOnlyDeserializer(new SimpleStringSchema())
            .setStartingOffsets(restored ? OffsetsInitializer.committedOffsets() : OffsetsInitializer.earliest()).build();
        return env.fromSource(source, WatermarkStrategy.noWatermarks(), topic).uid(uid(topic));
    }

    static String uid(String topic) {
        return settings.getOrDefault("uid." + topic, topic);
    }

    static class Count extends RichMapFunction<String, String[]> {
        @Override
        public String[] map(String word) throws Exception {
            var count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Types.LONG));
            count.update(Objects.requireNonNullElse(count.value(), 0L) + 1);
            counted.release();
            return new String[] {word, count.value().toString()};
        }
    }
}
