// Apache Kafka's own producer for load.py: sends what it is told to, and tells what became of it.
//   java -cp 'DIR/*' RecordSender.java SETTINGS TOPIC; a line of input is NUMBER PARTITION SIZE, one of output
//   acknowledged NUMBER PARTITION OFFSET, or refused NUMBER and why
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class RecordSender {
    public static void main(String[] arguments) throws Exception {
        Properties p = new Properties();
        p.load(new StringReader(arguments[0]));
        p.put("acks", "all");
        p.put("enable.idempotence", "true");
        p.put("linger.ms", "2");
        p.put("request.timeout.ms", "5000");
        var writer = new ByteArraySerializer();
        var input = new BufferedReader(new InputStreamReader(System.in));
        try (var producer = new KafkaProducer<>(p, writer, writer)) {
            for (String line; (line = input.readLine()) != null; ) {
                String[] words = line.split(" ");
                var record = new ProducerRecord<>(
                    arguments[1], Integer.valueOf(words[1]), words[0].getBytes(), new byte[Integer.parseInt(words[2])]);
                producer.send(record, (found, error) -> System.out.println(
                    error != null ? "refused " + words[0] + " " + error
                        : "acknowledged " + words[0] + " " + found.partition() + " " + found.offset()));
            }
        }
    }
}
