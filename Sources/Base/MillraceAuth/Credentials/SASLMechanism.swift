/// The supported SASL mechanisms, by their registered names.
public enum SASLMechanism: String, CaseIterable, Sendable {
    /// A user name and a password in clear text. Use it only over TLS.
    case plain = "PLAIN"
    /// A salted challenge and response with SHA-256.
    case scramSHA256 = "SCRAM-SHA-256"
    /// A salted challenge and response with SHA-512.
    case scramSHA512 = "SCRAM-SHA-512"
    /// A signed JSON Web Token.
    case oauthBearer = "OAUTHBEARER"
}

/// The hash function of a SCRAM credential, with Kafka's wire values.
package enum ScramHash: Int8, CaseIterable, Sendable {
    case sha256 = 1, sha512

    package var mechanism: SASLMechanism { self == .sha256 ? .scramSHA256 : .scramSHA512 }
}
