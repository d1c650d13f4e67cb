// Manages users, quotas and delegation tokens with Apache Kafka's admin client. Started by security_admin.py.
//   java -cp JARS SecurityAdmin.java BOOTSTRAP
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.token.delegation.DelegationToken;

public class SecurityAdmin {
    static String bootstrap;

    static Admin login(String user, String password, boolean isToken) {
        Properties p = new Properties();
        p.put("bootstrap.servers", bootstrap);
        p.put("security.protocol", "SASL_PLAINTEXT");
        p.put("sasl.mechanism", "SCRAM-SHA-512");
        p.put("sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required username=\""
            + user + "\" password=\"" + password + "\" tokenauth=\"" + isToken + "\";");
        return Admin.create(p);
    }

    static void check(boolean holds, String what) {
        if (!holds) throw new AssertionError(what);
    }

    static void fails(KafkaFuture<?> future, Class<?> expected) throws Exception {
        try {
            future.get();
        } catch (ExecutionException e) {
            check(expected.isInstance(e.getCause()), "expected " + expected + ", got " + e.getCause());
            return;
        }
        throw new AssertionError("expected " + expected + ", but the request succeeded");
    }

    static void allow(Admin admin, String user, AclOperation operation, String ownerPrefix) throws Exception {
        admin.createAcls(List.of(new AclBinding(
            new ResourcePattern(ResourceType.USER, ownerPrefix, PatternType.PREFIXED),
            new AccessControlEntry("User:" + user, "*", operation, AclPermissionType.ALLOW)))).all().get();
    }

    static void tokens(Admin admin, Admin alice, Admin carol) throws Exception {
        KafkaPrincipal job = new KafkaPrincipal("User", "job-a");
        CreateDelegationTokenOptions forJob = new CreateDelegationTokenOptions().owner(job).maxLifetimeMs(600_000);
        fails(alice.createDelegationToken(forJob).delegationToken(), DelegationTokenAuthorizationException.class);
        allow(admin, "alice", AclOperation.CREATE_TOKENS, "User:job-");
        DelegationToken token = alice.createDelegationToken(forJob).delegationToken().get();
        check(token.tokenInfo().owner().equals(job), "the owner");
        check(token.tokenInfo().tokenRequester().getName().equals("alice"), "the requester");
        check(token.tokenInfo().maxTimestamp() - token.tokenInfo().issueTimestamp() == 600_000, "the lifetime");
        javax.crypto.Mac mac = javax.crypto.Mac.getInstance("HmacSHA512");
        mac.init(new javax.crypto.spec.SecretKeySpec("golden-token-key".getBytes(), "HmacSHA512"));
        check(java.util.Arrays.equals(mac.doFinal(token.tokenInfo().tokenId().getBytes()), token.hmac()), "the HMAC");

        check(alice.describeDelegationToken().delegationTokens().get().equals(List.of(token)), "the own token is listed");
        check(carol.describeDelegationToken().delegationTokens().get().isEmpty(), "a foreign token is hidden");
        allow(admin, "carol", AclOperation.DESCRIBE_TOKENS, "User:job-");
        check(carol.describeDelegationToken().delegationTokens().get().size() == 1, "DescribeTokens lists it");
        check(admin.describeDelegationToken(new DescribeDelegationTokenOptions().owners(
            List.of(new KafkaPrincipal("User", "other")))).delegationTokens().get().isEmpty(), "the owner filter");
        fails(carol.renewDelegationToken(token.hmac()).expiryTimestamp(), DelegationTokenOwnerMismatchException.class);
        long expiry = alice.renewDelegationToken(token.hmac(), new RenewDelegationTokenOptions().renewTimePeriodMs(300_000))
            .expiryTimestamp().get();
        check(expiry < token.tokenInfo().maxTimestamp(), "the renewal period");

        try (Admin holder = login(token.tokenInfo().tokenId(), token.hmacAsBase64String(), true)) {
            fails(holder.createDelegationToken().delegationToken(), UnsupportedByAuthenticationException.class);
            fails(holder.renewDelegationToken(token.hmac()).expiryTimestamp(), UnsupportedByAuthenticationException.class);
        }
        alice.expireDelegationToken(token.hmac()).expiryTimestamp().get();
        fails(alice.renewDelegationToken(token.hmac()).expiryTimestamp(), DelegationTokenNotFoundException.class);
        try (Admin holder = login(token.tokenInfo().tokenId(), token.hmacAsBase64String(), true)) {
            fails(holder.listTopics().names(), SaslAuthenticationException.class);
        }
    }

    static void quotas(Admin admin) throws Exception {
        Map<String, String> names = new HashMap<>(Map.of("user", "u"));
        names.put("client-id", null);
        ClientQuotaEntity pair = new ClientQuotaEntity(names);
        ClientQuotaEntity user = new ClientQuotaEntity(Map.of("user", "u"));
        var rate = List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1000.0));
        var changes = List.of(new ClientQuotaAlteration(pair, rate), new ClientQuotaAlteration(user, rate));
        admin.alterClientQuotas(changes, new AlterClientQuotasOptions().validateOnly(true)).all().get();
        check(admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get().isEmpty(), "validateOnly");
        admin.alterClientQuotas(changes).all().get();
        var byUser = List.of(ClientQuotaFilterComponent.ofEntity("user", "u"));
        Map<ClientQuotaFilter, Set<ClientQuotaEntity>> expected = Map.of(
            ClientQuotaFilter.contains(byUser), Set.of(pair, user),
            ClientQuotaFilter.containsOnly(byUser), Set.of(user),
            ClientQuotaFilter.contains(List.of(ClientQuotaFilterComponent.ofDefaultEntity("client-id"))), Set.of(pair),
            ClientQuotaFilter.contains(List.of(ClientQuotaFilterComponent.ofDefaultEntity("user"))), Set.of(),
            ClientQuotaFilter.contains(List.of(ClientQuotaFilterComponent.ofEntityType("client-id"))), Set.of(pair));
        for (var entry : expected.entrySet()) {
            check(admin.describeClientQuotas(entry.getKey()).entities().get().keySet().equals(entry.getValue()), "" + entry);
        }
        admin.alterClientQuotas(List.of(new ClientQuotaAlteration(pair,
            List.of(new ClientQuotaAlteration.Op("producer_byte_rate", null))))).all().get();
        check(admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get()
            .equals(Map.of(user, Map.of("producer_byte_rate", 1000.0))), "a quota is removed");
    }

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        try (Admin admin = login("admin", "admin-pw", false); Admin alice = login("alice", "alice-pw", false)) {
            admin.alterUserScramCredentials(List.of(new UserScramCredentialUpsertion(
                "carol", new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096), "carol-pw"))).all().get();
            check(admin.describeUserScramCredentials().all().get().keySet().equals(Set.of("admin", "alice", "carol")), "the users");
            fails(alice.describeUserScramCredentials().all(), ClusterAuthorizationException.class);
            try (Admin carol = login("carol", "carol-pw", false)) {
                tokens(admin, alice, carol);
            }
            quotas(admin);
        }
    }
}
