// Apache Kafka's own consumer for transaction_readers.py: prints what is committed in a topic, a line for each record.
//   java -cp 'DIR/*' TransactionReader.java SETTINGS TOPIC PARTITIONS; a line is PARTITION and text
import java.io.StringReader;
import java.time.Duration;
import java.util.Properties;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

public class TransactionReader {
    public static void main(String[] arguments) throws Exception {
        Properties p = new Properties();
        p.load(new StringReader(arguments[0]));
        p.put("isolation.level", "read_committed");
        p.put("auto.offset.reset", "earliest");
        var reader = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(p, reader, reader)) {
            var places = IntStream.range(0, Integer.parseInt(arguments[2]))
                .mapToObj(index -> new TopicPartition(arguments[1], index)).toList();
            consumer.assign(places);
            var ends = consumer.endOffsets(places);
            while (places.stream().anyMatch(place -> consumer.position(place) < ends.get(place))) {
                for (var record : consumer.poll(Duration.ofMillis(200)))
                    System.out.println(record.partition() + " " + record.value());
            }
        }
    }
}
