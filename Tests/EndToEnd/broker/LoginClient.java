import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.kafka.common.serialization.StringSerializer;

/** Reads paths of properties files, produces with each, and prints "ok" or the error. */
public class LoginClient {
    record Token(String value, Set<String> scope, long lifetimeMs, String principalName, Long startTimeMs)
        implements OAuthBearerToken {}

    /** Presents the option "token" of sasl.jaas.config unchanged, so that the broker judges it. */
    public static class Bearer implements AuthenticateCallbackHandler {
        private String value;

        public void configure(Map<String, ?> configs, String mechanism, List<AppConfigurationEntry> entries) {
            value = (String) entries.get(0).getOptions().get("token");
        }

        public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
            for (Callback callback : callbacks) {
                if (!(callback instanceof OAuthBearerTokenCallback wanted)) {
                    throw new UnsupportedCallbackException(callback);
                }
                long now = System.currentTimeMillis();
                wanted.token(new Token(value, Set.of(), now + 600_000, "alice", now));
            }
        }

        public void close() {}
    }

    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String path; (path = input.readLine()) != null; ) {
            var settings = new Properties();
            try (var file = new FileReader(path)) {
                settings.load(file);
            }
            if ("OAUTHBEARER".equals(settings.get("sasl.mechanism"))) {
                settings.put("sasl.login.callback.handler.class", Bearer.class);
            }
            int records = Integer.parseInt((String) settings.remove("records"));
            try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
                for (int index = 0; index < records; index++) {
                    if (index > 0) Thread.sleep(100);
                    producer.send(new ProducerRecord<>("logins", "java")).get();
                }
                System.out.println("ok");
            } catch (Exception error) {
                System.out.println(error.toString().replace('\n', ' '));
            }
        }
    }
}
