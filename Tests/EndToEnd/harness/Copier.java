// Apache Kafka's own clients for exactly_once.py: copies one topic into another with its place in the first, in transactions,
// until its input ends.
//   java -cp 'DIR/*' Copier.java SETTINGS FROM TO TRANSACTIONAL_ID; a line of output is the number of records of a transaction
import java.io.StringReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class Copier {
    private static volatile boolean isOver;

    public static void main(String[] arguments) throws Exception {
        Thread watch = new Thread(() -> {
            try {
                while (System.in.read() >= 0) { }
            } catch (java.io.IOException error) {
                // as good as its end
            }
            isOver = true;
        });
        watch.setDaemon(true);
        watch.start();
        while (!isOver) {
            try {
                copy(arguments[0], arguments[1], arguments[2], arguments[3]);
            } catch (KafkaException error) {
                // The next producer of the name aborts what this one left open.
                System.err.println(error);
            }
        }
    }

    private static void copy(String settings, String from, String to, String name) throws Exception {
        Properties reads = new Properties();
        reads.load(new StringReader(settings));
        Properties writes = new Properties();
        writes.putAll(reads);
        reads.putAll(Map.of("group.id", "copiers", "isolation.level", "read_committed", "enable.auto.commit", "false",
            "auto.offset.reset", "earliest", "session.timeout.ms", "6000", "max.poll.records", "100"));
        writes.putAll(Map.of("transactional.id", name, "transaction.timeout.ms", "10000"));
        try (var consumer = new KafkaConsumer<>(reads, new ByteArrayDeserializer(), new ByteArrayDeserializer());
                var producer = new KafkaProducer<>(writes, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of(from));
            while (!isOver) {
                var records = consumer.poll(Duration.ofMillis(100));
                if (records.isEmpty()) continue;
                Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
                producer.beginTransaction();
                for (var record : records) {
                    producer.send(new ProducerRecord<>(to, record.partition(), null, record.value()));
                    offsets.put(new TopicPartition(from, record.partition()), new OffsetAndMetadata(record.offset() + 1));
                }
                producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
                producer.commitTransaction();
                System.out.println(records.count());
            }
        }
    }
}
