// Apache Kafka's own producer for transactions.py: writes transactions until its input ends, and tells what became of each.
//   java -cp 'DIR/*' TransactionSender.java SETTINGS TOPIC TRANSACTIONAL_ID PARTITIONS; a line of output is NUMBER and
//   committed, aborted or unknown; the first one is fenced
import java.io.StringReader;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.InvalidProducerEpochException;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringSerializer;

public class TransactionSender {
    private static KafkaProducer<String, String> open(Properties p) {
        var writer = new StringSerializer();
        var producer = new KafkaProducer<>(p, writer, writer);
        insist(producer::initTransactions);
        return producer;
    }

    /** What ran out of time may be asked again. */
    private static void insist(Runnable action) {
        while (true) {
            try {
                action.run();
                return;
            } catch (TimeoutException error) {
                System.err.println(error);
            }
        }
    }

    private static void send(KafkaProducer<String, String> producer, String[] arguments, int number) {
        producer.beginTransaction();
        for (int partition = 0; partition < Integer.parseInt(arguments[3]); partition++) {
            producer.send(new ProducerRecord<>(arguments[1], partition, null, arguments[2] + " " + number));
        }
    }

    public static void main(String[] arguments) throws Exception {
        Properties p = new Properties();
        p.load(new StringReader(arguments[0]));
        p.put("transactional.id", arguments[2]);
        p.put("transaction.timeout.ms", "10000");
        p.put("request.timeout.ms", "5000");
        var stop = new Thread(() -> {
            try {
                while (System.in.read() >= 0) { }
            } catch (java.io.IOException error) { }
        });
        stop.start();
        var former = open(p);
        send(former, arguments, 0);
        former.flush();
        var producer = open(p);
        try {
            former.commitTransaction();
            throw new AssertionError("a producer commits that was replaced");
        } catch (ProducerFencedException | InvalidProducerEpochException error) {
            System.out.println("0 fenced");
        }
        former.close(Duration.ZERO);
        for (int number = 1; stop.isAlive(); number++) {
            String outcome;
            try {
                send(producer, arguments, number);
                insist(number % 5 == 0 ? producer::abortTransaction : producer::commitTransaction);
                outcome = number % 5 == 0 ? "aborted" : "committed";
            } catch (KafkaException error) {
                System.err.println(error);
                try {
                    insist(producer::abortTransaction);
                    outcome = "aborted";
                } catch (KafkaException fatal) {
                    System.err.println(fatal);
                    producer.close(Duration.ZERO);
                    producer = open(p);
                    outcome = "unknown";
                }
            }
            System.out.println(number + " " + outcome);
        }
        producer.close();
    }
}
