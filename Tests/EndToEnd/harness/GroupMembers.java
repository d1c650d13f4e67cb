// Runs group members with Apache Kafka's client for group_members.py, one thread each.
//   java -cp 'DIR/*' GroupMembers.java SETTINGS
// Commands on standard input, with tab-separated fields:
//   start NAME SUBSCRIPTION OUTPUT_TOPIC KEY=VALUE...    A subscription that starts with ^ is a regex.
//   stop NAME
// Events on standard output: NAME KIND MONOTONIC_NANOS [TOPIC PARTITION OFFSET]
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class GroupMembers {
    public static void main(String[] arguments) throws Exception {
        Map<String, Member> members = new HashMap<>();
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] fields = line.split("\t", -1);
            if (fields[0].equals("stop")) {
                members.get(fields[1]).isStopping = true;
                continue;
            }
            var settings = new Properties();
            settings.load(new StringReader(arguments[0]));
            for (int index = 4; index < fields.length; index++) settings.load(new StringReader(fields[index]));
            var member = new Member(fields[1], fields[2], fields[3], settings);
            members.put(fields[1], member);
            member.start();
        }
        System.exit(0);
    }

    static class Member extends Thread implements ConsumerRebalanceListener {
        volatile boolean isStopping;
        private final String subscription, output;
        private final Properties settings;
        private final Map<TopicPartition, OffsetAndMetadata> pending = new HashMap<>();
        private KafkaConsumer<byte[], byte[]> consumer;

        Member(String name, String subscription, String output, Properties settings) {
            super(name);
            this.subscription = subscription;
            this.output = output;
            this.settings = settings;
        }

        @Override public void run() {
            try {
                consume();
                report("closed", "");
            } catch (RuntimeException error) {
                error.printStackTrace();
                report("failed", error.toString().replace('\n', ' '));
            }
        }

        private void consume() {
            consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
            var producer = output.isEmpty() ? null : transactionalProducer();
            if (subscription.startsWith("^")) consumer.subscribe(new SubscriptionPattern(subscription), this);
            else consumer.subscribe(List.of(subscription), this);
            while (!isStopping) {
                var records = poll();
                for (var record : records) {
                    var partition = new TopicPartition(record.topic(), record.partition());
                    report("read", partition, record.offset());
                    pending.put(partition, new OffsetAndMetadata(record.offset() + 1));
                }
                if (pending.isEmpty()) continue;
                if (producer == null) commit();
                else copy(records, producer);
            }
            consumer.close();
            if (producer != null) producer.close();
        }

        /** Recovers from a race between the client's threads; see the client bugs in docs/reference/compatibility.md. */
        private ConsumerRecords<byte[], byte[]> poll() {
            try {
                return consumer.poll(Duration.ofMillis(100));
            } catch (IllegalStateException error) {
                if (!"Cannot set a new position without a valid current position".equals(error.getMessage())) throw error;
                // The failed call may have advanced the positions of other partitions.
                var assigned = consumer.assignment();
                var offsets = new HashMap<>(consumer.committed(assigned));
                offsets.putAll(pending);
                for (var partition : assigned) {
                    var offset = offsets.get(partition);
                    consumer.seek(partition, offset == null ? 0 : offset.offset());
                }
                return ConsumerRecords.empty();
            }
        }

        private KafkaProducer<byte[], byte[]> transactionalProducer() {
            var transactional = new Properties();
            transactional.putAll(settings);
            transactional.put("transactional.id", getName());
            var producer = new KafkaProducer<>(transactional, new ByteArraySerializer(), new ByteArraySerializer());
            producer.initTransactions();
            return producer;
        }

        private void commit() {
            try {
                consumer.commitSync(pending);
                committed();
            } catch (CommitFailedException | RebalanceInProgressException error) {
                // The offsets stay pending for the next attempt.
                System.err.println(getName() + ": " + error);
            }
        }

        private void copy(ConsumerRecords<byte[], byte[]> records, KafkaProducer<byte[], byte[]> producer) {
            producer.beginTransaction();
            try {
                for (var record : records) producer.send(new ProducerRecord<>(output, record.value()));
                producer.sendOffsetsToTransaction(pending, consumer.groupMetadata());
                producer.commitTransaction();
                committed();
            } catch (CommitFailedException error) {
                // The member epoch changed during the transaction.
                producer.abortTransaction();
                for (var partition : records.partitions()) consumer.seek(partition, records.records(partition).get(0).offset());
                pending.clear();
            }
        }

        private void committed() {
            pending.forEach((partition, offset) -> report("committed", partition, offset.offset()));
            pending.clear();
        }

        @Override public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            for (var partition : partitions) report("assigned", partition, -1);
        }

        @Override public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            if (!pending.isEmpty()) commit();
            pending.keySet().removeAll(partitions);
            for (var partition : partitions) report("revoked", partition, -1);
        }

        @Override public void onPartitionsLost(Collection<TopicPartition> partitions) {
            pending.keySet().removeAll(partitions);
            for (var partition : partitions) report("lost", partition, -1);
        }

        private void report(String kind, TopicPartition partition, long offset) {
            report(kind, partition.topic() + " " + partition.partition() + " " + offset);
        }

        private void report(String kind, String details) {
            System.out.println(getName() + " " + kind + " " + System.nanoTime() + " " + details);
        }
    }
}
