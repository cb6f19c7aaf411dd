import java.util.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes a transaction to each partition of TOPIC, and commits it when its input ends. If that fails, it
 * aborts and repeats the transaction with the same producer, as KafkaProducer's documentation shows.
 *
 *   java -cp 'DIR/*' Repeat.java HOST:PORT TOPIC
 */
public class Repeat {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "transactional.id", args[1], "transaction.timeout.ms", 600_000);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            write(producer, args[1], "partial");
            System.out.println("written");
            System.in.readAllBytes();
            try {
                producer.commitTransaction();
            } catch (KafkaException e) {
                producer.abortTransaction();
                write(producer, args[1], "whole");
                producer.commitTransaction();
            }
        }
    }

    static void write(Producer<String, String> producer, String topic, String value) throws Exception {
        producer.beginTransaction();
        for (var partition : producer.partitionsFor(topic)) {
            producer.send(new ProducerRecord<>(topic, partition.partition(), null, value)).get();
        }
    }
}
