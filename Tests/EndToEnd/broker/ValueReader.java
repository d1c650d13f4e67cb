// Prints the first COUNT values of partition 0 with Apache Kafka's consumer.
//   java -cp 'DIR/*' ValueReader.java BOOTSTRAP TOPIC COUNT
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

public class ValueReader {
    public static void main(String[] arguments) {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", arguments[0], "auto.offset.reset", "earliest");
        var text = new StringDeserializer();
        int remaining = Integer.parseInt(arguments[2]);
        var deadline = Instant.now().plusSeconds(60);
        try (var consumer = new KafkaConsumer<>(settings, text, text)) {
            consumer.assign(List.of(new TopicPartition(arguments[1], 0)));
            while (remaining > 0) {
                if (Instant.now().isAfter(deadline))
                    throw new IllegalStateException(remaining + " records were not received");
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    System.out.println(record.value());
                    remaining--;
                }
            }
        }
    }
}
