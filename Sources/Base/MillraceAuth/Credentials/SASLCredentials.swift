internal import MillraceBase

/// The credentials with which a client logs in. Descriptions and dumps contain no secret.
public struct SASLCredentials: Sendable, CustomStringConvertible, CustomReflectable {
    /// The source of a password or a bearer token.
    public enum Secret: Sendable, CustomStringConvertible, CustomReflectable {
        /// The secret itself.
        case text(String)
        /// A file that is read for each login. A byte order mark and final line ends are ignored.
        case file(String)
        /// A function that is called for each login, on the client's thread. It must not block.
        case provider(@Sendable () throws -> String)

        /// Names the source without the secret.
        public var description: String {
            if case .file(let path) = self { "file \(path)" } else { "(hidden)" }
        }

        /// Hides the secret from `dump`.
        public var customMirror: Mirror { Mirror(self, children: []) }
    }

    package enum Source: Sendable {
        case password(user: String, Secret)
        case delegationToken(id: String, hmac: Secret)
        case delegationTokenFile(String)
        case bearerToken(Secret)
    }

    /// The mechanism that the client requests.
    public let mechanism: SASLMechanism
    package let source: Source
    /// Shared by all clients that use these credentials.
    package let keys = ScramKeyCache()

    /// Logs in as a user, with PLAIN or SCRAM.
    public static func password(
        user: String, password: Secret, mechanism: SASLMechanism = .scramSHA512
    ) -> Self {
        Self(mechanism: mechanism, source: .password(user: user, password))
    }

    /// Logs in as the owner of a delegation token, with SCRAM.
    /// - Parameter hmac: the token's HMAC in Base64.
    public static func delegationToken(
        id: String, hmac: String, mechanism: SASLMechanism = .scramSHA512
    ) -> Self {
        Self(mechanism: mechanism, source: .delegationToken(id: id, hmac: .text(hmac)))
    }

    /// Logs in with the delegation token in a file, which is read for each login.
    ///
    /// The file has two lines: the token id and the HMAC in Base64. Replace it by renaming.
    public static func delegationToken(
        file: String, mechanism: SASLMechanism = .scramSHA512
    ) -> Self {
        Self(mechanism: mechanism, source: .delegationTokenFile(file))
    }

    /// Logs in with a JSON Web Token, with OAUTHBEARER.
    public static func bearerToken(_ token: Secret) -> Self {
        Self(mechanism: .oauthBearer, source: .bearerToken(token))
    }

    /// Returns the content of a file for `delegationToken(file:mechanism:)`.
    package static func tokenFileText(id: String, hmac: [UInt8]) -> String {
        "\(id)\n\(Base64.encode(hmac))\n"
    }

    /// The user name, or nil for a token.
    public var user: String? {
        if case .password(let user, _) = source { user } else { nil }
    }

    /// The identity and the mechanism, such as `user 'app' (SCRAM-SHA-512)`.
    public var description: String {
        let identity =
            switch source {
            case .password(let user, _): "user '\(user)'"
            case .delegationToken(let id, _): "delegation token '\(id)'"
            case .delegationTokenFile(let path): "the delegation token in \(path)"
            case .bearerToken(.file(let path)): "the bearer token in \(path)"
            case .bearerToken: "a bearer token"
            }
        return "\(identity) (\(mechanism.rawValue))"
    }

    /// Hides the secret from `dump`.
    public var customMirror: Mirror { Mirror(self, children: []) }
}
