/// The settings that `local up --secure` and `cluster init` have in common.
enum SecurityDefaults {
    static let authorizer: Setting = (
        "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    )

    static let mechanisms: Setting = (
        "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
    )

    /// Maps a certificate to its first common name, after any other attributes. A name with an
    /// escaped character keeps its full subject, so that it cannot be shortened to another name.
    static let mappingRules: Setting = (
        "ssl.principal.mapping.rules",
        #"RULE:^(?:(?:[^C]|C[^N])(?:[^,+\\]|\\.)*,)*CN=([^,+\\]+)(,.*)?$/$1/,DEFAULT"#
    )

    /// The rule that version 0.2.0 generated. It requires the common name to come first.
    static let formerMappingRules = #"RULE:^CN=([^,+\\]+)(,.*)?$/$1/,DEFAULT"#

    static let tokenSecretKey = "delegation.token.secret.key"

    /// The worker setting with the SASL listeners on which jobs log in with their tokens.
    static let jobBootstrapKey = "millrace.worker.job.bootstrap.servers"

    /// Returns a new password or key of random hexadecimal digits.
    static func secret(digits: Int = 48) -> String {
        (0..<digits).map { _ in String(Int.random(in: 0..<16), radix: 16) }.joined()
    }
}
