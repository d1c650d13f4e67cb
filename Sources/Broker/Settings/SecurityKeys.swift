/// Broker settings of TLS, SASL and authorisation, as in Kafka 4.3.
/// The form of a row stands at `ConfigTable`.
enum SecurityKeys {
    static let rows = #"""
        authorizer.class.name|string||read-only|non-null string|low
          Set it to `org.apache.kafka.metadata.authorizer.StandardAuthorizer` to enforce ACLs. Other
          Java classes stop the start.
        super.users|string|null|read-only|-|internal
          Principals that ACLs do not restrict, separated by semicolons: `User:admin;User:ops`.
        allow.everyone.if.no.acl.found|boolean|false|read-only|-|internal
          Whether everyone may access a resource that has no ACL for any principal.
        sasl.mechanism.controller.protocol|string|GSSAPI|read-only|-|high
          Mechanism with which this node logs in to a SASL controller listener. It must be `PLAIN`.
        connections.max.reauth.ms|long|0|read-only|-|medium
          Maximum age of a SASL session. The client must then authenticate again. 0 sets no limit.
        sasl.server.max.receive.size|int|524288|read-only|-|medium
          Maximum size of a request before the login. Unless it is set, the limit is 8188 bytes.
        security.providers|string|null|read-only|-|low
        principal.builder.class|class|org.apache.kafka.common.security.authenticator.\#
        DefaultKafkaPrincipalBuilder|per-broker|-|medium
        ssl.client.auth|string|none|per-broker|[required, requested, none]|medium
          Whether a client certificate is `required`, `requested` (optional) or not requested
          (`none`).
        ssl.principal.mapping.rules|string|DEFAULT|read-only|-|low
          Rules that map the subject of a client certificate to a user name:
          `RULE:pattern/replacement/[LU]` or `DEFAULT`, separated by commas. The first full match
          applies.
        ssl.allow.dn.changes|boolean|false|read-only|-|low
        ssl.allow.san.changes|boolean|false|read-only|-|low
        ssl.protocol|string|TLSv1.3|per-broker|-|medium
        ssl.provider|string|null|per-broker|-|medium
        ssl.enabled.protocols|list|TLSv1.2,TLSv1.3|per-broker|-|medium
          Enabled TLS versions: `TLSv1.2`, `TLSv1.3` or both. Older versions in the list are ignored
          with a warning. An unknown name stops the start.
        ssl.keystore.type|string|JKS|per-broker|-|medium
          Format of the key store. `PEM`, `PKCS12` and `JKS` are accepted, and the content
          decides. A file in JKS format must be converted.
        ssl.keystore.location|string|null|per-broker|-|medium
          PKCS#12 or PEM file with the private key and its certificate chain.
        ssl.keystore.password|password|null|per-broker|-|medium
          Password of a PKCS#12 key store.
        ssl.key.password|password|null|per-broker|-|medium
          Password of an encrypted private key.
        ssl.keystore.key|password|null|per-broker|-|medium
          Private key as PEM text. It requires `ssl.keystore.certificate.chain`.
        ssl.keystore.certificate.chain|password|null|per-broker|-|medium
          Certificate chain as PEM text.
        ssl.truststore.type|string|JKS|per-broker|-|medium
          Format of the trust store; see `ssl.keystore.type`.
        ssl.truststore.location|string|null|per-broker|-|medium
          File with the CA certificates that verify clients and other nodes: PEM, DER, PKCS#7 or
          PKCS#12.
        ssl.truststore.password|password|null|per-broker|-|medium
          Password of a PKCS#12 trust store.
        ssl.truststore.certificates|password|null|per-broker|-|medium
          CA certificates as PEM text.
        ssl.keymanager.algorithm|string|SunX509|per-broker|-|medium
        ssl.trustmanager.algorithm|string|PKIX|per-broker|-|medium
        ssl.endpoint.identification.algorithm|string|https|per-broker|-|low
          `https` verifies the host name in the certificates of other nodes. An empty value disables
          that check.
        ssl.secure.random.implementation|string|null|per-broker|-|low
        ssl.cipher.suites|list||per-broker|-|medium
          Enabled cipher suites, by IANA or OpenSSL name. An empty value uses OpenSSL's defaults.
        ssl.engine.factory.class|class|null|per-broker|-|low
        sasl.mechanism.inter.broker.protocol|string|GSSAPI|per-broker|-|medium
          Mechanism with which this node logs in to a SASL inter-broker listener: `PLAIN`,
          `SCRAM-SHA-256` or `SCRAM-SHA-512`.
        sasl.enabled.mechanisms|list|GSSAPI|per-broker|-|medium
          Mechanisms of SASL listeners: `PLAIN`, `SCRAM-SHA-256`, `SCRAM-SHA-512` and `OAUTHBEARER`.
          The default, Kerberos, is not supported.
        sasl.server.callback.handler.class|class|null|read-only|-|medium
        sasl.kerberos.principal.to.local.rules|list|DEFAULT|per-broker|-|medium
        sasl.jaas.config|password|null|per-broker|-|medium
          Login module options, usually with a listener and mechanism prefix. `user_NAME="PASSWORD"`
          defines a PLAIN user. `username` and `password` are this node's own credentials.
        sasl.client.callback.handler.class|class|null|read-only|-|medium
        sasl.login.class|class|null|read-only|-|medium
        sasl.login.callback.handler.class|class|null|read-only|-|medium
        sasl.kerberos.service.name|string|null|per-broker|-|medium
        sasl.kerberos.kinit.cmd|string|/usr/bin/kinit|per-broker|-|medium
        sasl.kerberos.ticket.renew.window.factor|double|0.8|per-broker|-|medium
        sasl.kerberos.ticket.renew.jitter|double|0.05|per-broker|-|medium
        sasl.kerberos.min.time.before.relogin|long|60000|per-broker|-|medium
        sasl.login.refresh.window.factor|double|0.8|per-broker|-|medium
        sasl.login.refresh.window.jitter|double|0.05|per-broker|-|medium
        sasl.login.refresh.min.period.seconds|short|60|per-broker|-|medium
        sasl.login.refresh.buffer.seconds|short|300|per-broker|-|medium
        sasl.login.connect.timeout.ms|int|null|read-only|-|low
        sasl.login.read.timeout.ms|int|null|read-only|-|low
        sasl.login.retry.backoff.max.ms|long|10000|read-only|-|low
        sasl.login.retry.backoff.ms|long|100|read-only|-|low
        sasl.oauthbearer.jwt.retriever.class|class|org.apache.kafka.common.security.oauthbearer.\#
        DefaultJwtRetriever|read-only|-|medium
        sasl.oauthbearer.jwt.validator.class|class|org.apache.kafka.common.security.oauthbearer.\#
        DefaultJwtValidator|read-only|-|medium
        sasl.oauthbearer.scope|string|null|read-only|-|medium
        sasl.oauthbearer.client.credentials.client.id|string|null|read-only|-|medium
        sasl.oauthbearer.client.credentials.client.secret|password|null|read-only|-|medium
        sasl.oauthbearer.assertion.algorithm|string|RS256|read-only|(case insensitive) [ES256,\#
         RS256]|medium
        sasl.oauthbearer.assertion.claim.aud|string|null|read-only|-|medium
        sasl.oauthbearer.assertion.claim.exp.seconds|int|300|read-only|[0,...,86400]|low
        sasl.oauthbearer.assertion.claim.iss|string|null|read-only|-|medium
        sasl.oauthbearer.assertion.claim.jti.include|boolean|false|read-only|-|medium
        sasl.oauthbearer.assertion.claim.nbf.seconds|int|60|read-only|[0,...,3600]|low
        sasl.oauthbearer.assertion.claim.sub|string|null|read-only|-|medium
        sasl.oauthbearer.assertion.file|string|null|read-only|-|medium
        sasl.oauthbearer.assertion.private.key.file|string|null|read-only|-|medium
        sasl.oauthbearer.assertion.private.key.passphrase|password|null|read-only|-|medium
        sasl.oauthbearer.assertion.template.file|string|null|read-only|-|medium
        sasl.oauthbearer.scope.claim.name|string|scope|read-only|-|low
        sasl.oauthbearer.sub.claim.name|string|sub|read-only|-|low
          Claim of a token that holds the user name.
        sasl.oauthbearer.token.endpoint.url|string|null|read-only|-|medium
        sasl.oauthbearer.jwks.endpoint.url|string|null|read-only|-|medium
          `file:` or `https:` URL of the JSON Web Key Set that verifies tokens. OAUTHBEARER requires
          it.
        sasl.oauthbearer.jwks.endpoint.refresh.ms|long|3600000|read-only|-|low
          Interval at which the key set is reloaded; at least one second.
        sasl.oauthbearer.jwks.endpoint.retry.backoff.ms|long|100|read-only|-|low
        sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms|long|10000|read-only|-|low
        sasl.oauthbearer.clock.skew.seconds|int|30|read-only|-|low
          Tolerance for the `exp` and `nbf` claims of a token.
        sasl.oauthbearer.expected.audience|list||read-only|-|high
          A token's `aud` claim must contain one of these values.
        sasl.oauthbearer.expected.issuer|string|null|read-only|-|high
          Required value of a token's `iss` claim.
        delegation.token.secret.key|password|null|read-only|-|medium
          Key from which the passwords of delegation tokens are derived. It enables tokens, and must
          be the same on all nodes.
        delegation.token.max.lifetime.ms|long|604800000|read-only|[1,...]|medium
          Age after which a delegation token cannot be renewed.
        delegation.token.expiry.time.ms|long|86400000|read-only|[1,...]|medium
          Time for which a delegation token is valid after its creation or renewal.
        delegation.token.expiry.check.interval.ms|long|3600000|read-only|[1,...]|low
          Interval at which the controller removes expired delegation tokens.
        """#
}
