import java.util.ArrayList;
import java.util.List;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

public class StartKafka {
    static List<String> command;

    static void runTests(String bootstrapServers) throws Exception {
        var words = new ArrayList<>(command);
        words.add(bootstrapServers);
        if (new ProcessBuilder(words).inheritIO().start().waitFor() != 0) {
            throw new AssertionError("failed: " + words);
        }
    }

    @SuppressWarnings("deprecation")
    public static void main(String[] args) throws Exception {
        command = List.of(args);

        var image = DockerImageName.parse("sluice:8.0.0").asCompatibleSubstituteFor("apache/kafka");
        try (var kafka = new KafkaContainer(image)) {
            kafka.start();
            runTests(kafka.getBootstrapServers());
        }

        var confluent = DockerImageName.parse("sluice:8.0.1.0").asCompatibleSubstituteFor("confluentinc/cp-kafka");
        try (var kafka = new ConfluentKafkaContainer(confluent)) {
            kafka.start();
            runTests(kafka.getBootstrapServers());
        }
        try (var kafka = new org.testcontainers.containers.KafkaContainer(confluent).withKraft()) {
            kafka.start();
            runTests(kafka.getBootstrapServers());
        }
        try (var kafka = new org.testcontainers.containers.KafkaContainer(confluent).withEmbeddedZookeeper()) {
            kafka.start();
            runTests(kafka.getBootstrapServers());
        }
    }
}
