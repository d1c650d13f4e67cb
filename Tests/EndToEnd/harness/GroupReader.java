// Apache Kafka's own consumer for cluster_groups.py: reads a topic in a group, commits, and tells what it did.
//   java -cp 'DIR/*' GroupReader.java SETTINGS TOPIC GROUP, until standard input ends
import java.io.StringReader;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

public class GroupReader {
    public static void main(String[] arguments) throws Exception {
        Properties p = new Properties();
        p.load(new StringReader(arguments[0]));
        p.put("group.id", arguments[2]);
        p.put("group.protocol", "classic");
        p.put("auto.offset.reset", "earliest");
        p.put("enable.auto.commit", "false");
        p.put("session.timeout.ms", "30000");
        p.put("heartbeat.interval.ms", "500");
        var reader = new ByteArrayDeserializer();
        try (var consumer = new KafkaConsumer<>(p, reader, reader)) {
            consumer.subscribe(List.of(arguments[1]), new ConsumerRebalanceListener() {
                @Override public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                    System.out.println("assigned");
                }
                @Override public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}
            });
            var isEnded = new Thread(() -> {
                try { System.in.read(); } catch (java.io.IOException e) { }
            });
            isEnded.start();
            while (isEnded.isAlive()) {
                var found = consumer.poll(Duration.ofMillis(100));
                for (var record : found) System.out.println("read " + record.partition() + " " + record.offset());
                if (found.isEmpty()) continue;
                consumer.commitSync();
                for (TopicPartition tp : consumer.assignment())
                    System.out.println("committed " + tp.partition() + " " + consumer.position(tp));
            }
        }
    }
}
