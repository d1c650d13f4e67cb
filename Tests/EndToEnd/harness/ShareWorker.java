import java.io.StringReader;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Arguments: PROPERTIES work|administer, for the group "workers" and the topic "tasks".
 * "work" prints the same events as broker/share_worker.py.
 */
public class ShareWorker {
    static final String GROUP = "workers", TOPIC = "tasks";

    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        settings.load(new StringReader(arguments[0]));
        try {
            if (arguments[1].equals("work")) work(settings); else administer(settings);
        } catch (Exception error) {
            // The source launcher fails to print an exception from another thread.
            error.printStackTrace();
            System.exit(1);
        }
    }

    static KafkaShareConsumer<String, String> open(Properties settings) {
        settings.putAll(Map.of("group.id", GROUP, "share.acknowledgement.mode", "explicit",
            "share.acquire.mode", "record_limit", "max.poll.records", "5"));
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(TOPIC));
        return consumer;
    }

    /** A commit that times out confirms nothing. */
    static Map<TopicIdPartition, Optional<KafkaException>> commit(KafkaShareConsumer<String, String> consumer) {
        try {
            return consumer.commitSync(Duration.ofSeconds(5));
        } catch (org.apache.kafka.common.errors.TimeoutException error) {
            System.err.println(error);
            return Map.of();
        }
    }

    static void work(Properties settings) {
        var consumer = open(settings);
        while (!System.out.checkError()) {
            var records = consumer.poll(Duration.ofMillis(200));
            for (var record : records) {
                System.out.println("delivered " + record.value() + " " + System.nanoTime());
                consumer.acknowledge(record);
            }
            commit(consumer).forEach((partition, error) -> {
                if (error.isPresent()) return;
                for (var record : records.records(partition.topicPartition())) {
                    System.out.println("confirmed " + record.value() + " " + System.nanoTime());
                }
            });
        }
    }

    static void administer(Properties settings) throws Exception {
        var partition = new TopicPartition(TOPIC, 0);
        try (var admin = Admin.create(settings)) {
            admin.alterShareGroupOffsets(GROUP, Map.of(partition, 2L)).all().get();
            try (var consumer = open(settings)) {
                for (var type : List.of(AcknowledgeType.RENEW, AcknowledgeType.ACCEPT)) {
                    ConsumerRecords<String, String> records;
                    do records = consumer.poll(Duration.ofMillis(200)); while (records.isEmpty());
                    records.forEach(record -> consumer.acknowledge(record, type));
                    System.out.println(records.count() + " from " + records.iterator().next().offset()
                        + " " + consumer.commitSync().values());
                }
                System.out.println(admin.describeShareGroups(List.of(GROUP)).all().get().get(GROUP).members().size() + " member");
            }
            var offset = admin.listShareGroupOffsets(Map.of(GROUP, new ListShareGroupOffsetsSpec())).all().get().get(GROUP).get(partition);
            System.out.println("start " + offset.startOffset() + " lag " + offset.lag().get());
            admin.deleteShareGroupOffsets(GROUP, Set.of(TOPIC)).all().get();
            admin.deleteShareGroups(List.of(GROUP)).all().get();
            System.out.println(admin.listGroups(ListGroupsOptions.forShareGroups()).all().get().size() + " share groups");
        }
    }
}
