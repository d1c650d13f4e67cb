internal import MillraceBase
internal import MillraceClientCore

/// The security settings of a Kafka client, under the names of the Java client and librdkafka.
package struct ClientProperties: Sendable {
    /// The settings that give the client's certificate and key.
    static let identityKeys = [
        "millrace.ssl.certificate.file", "ssl.certificate.location", "ssl.certificate.pem",
        "ssl.keystore.certificate.chain", "millrace.ssl.key.file", "ssl.key.location",
        "ssl.key.pem", "ssl.keystore.key", "ssl.keystore.location",
    ]
    /// The settings that give the trusted CAs.
    package static let trustKeys = [
        "millrace.ssl.ca.file", "ssl.ca.location", "ssl.truststore.location", "ssl.ca.pem",
        "ssl.truststore.certificates",
    ]
    static let keyPasswordKeys = ["millrace.ssl.key.password.file", "ssl.key.password"]
    static let passwordKeys = ["millrace.sasl.password.file", "sasl.password"]
    static let mechanismKeys = ["sasl.mechanism", "sasl.mechanisms"]
    /// The settings that give SASL credentials.
    static let loginKeys =
        ["sasl.jaas.config", "sasl.username", "millrace.sasl.token.file"] + passwordKeys
    /// Every setting that has an effect.
    package static let keys =
        ["security.protocol"] + identityKeys + trustKeys + keyPasswordKeys + mechanismKeys
        + loginKeys + [
            "ssl.keystore.password", "ssl.truststore.password", "ssl.enabled.protocols",
            "ssl.cipher.suites", "ssl.endpoint.identification.algorithm",
        ]

    /// Settings that only describe what Millrace does anyway, with the values for which they do.
    private static let implied: [String: [String]] = [
        "ssl.keystore.type": storeTypes, "ssl.truststore.type": storeTypes,
        "ssl.protocol": ["tls", "tlsv1.2", "tlsv1.3"], "ssl.provider": ["sunjsse"],
        "ssl.keymanager.algorithm": ["sunx509", "newsunx509", "pkix"],
        "ssl.trustmanager.algorithm": ["sunx509", "pkix"],
        "ssl.engine.factory.class": [
            "org.apache.kafka.common.security.ssl.defaultsslenginefactory"
        ],
        "enable.ssl.certificate.verification": ["true"], "sasl.oauthbearer.method": ["default"],
    ]
    private static let storeTypes = ["pem", "pkcs12", "jks"]
    /// Tuning for Java's login threads, Kerberos and random numbers.
    private static let harmlessPrefixes = [
        "sasl.login.refresh.", "sasl.login.retry.", "sasl.login.connect.", "sasl.login.read.",
        "sasl.kerberos.", "ssl.secure.random.",
    ]

    package var values: [String: String]

    package init(_ values: [String: String]) { self.values = values }

    /// The value of a setting; nil if it is missing or empty.
    package subscript(key: String) -> String? { values[key] == "" ? nil : values[key] }

    /// Whether a setting concerns authentication or encryption. Others can be ignored.
    package static func concernsSecurity(_ key: String) -> Bool {
        let prefixes = [
            "ssl.", "sasl.", "security.", "enable.ssl.", "enable.sasl.", "millrace.ssl.",
            "millrace.sasl.",
        ]
        return prefixes.contains { key.lowercased().hasPrefix($0) }
    }

    /// Whether some value of this security setting is accepted.
    package static func knows(_ key: String) -> Bool {
        keys.contains(key) || implied[key] != nil || harmlessPrefixes.contains(where: key.hasPrefix)
    }

    /// The first of these settings that is set.
    func firstSet(of keys: [String]) -> String? { keys.first { self[$0] != nil } }

    /// The one of these alternatives that is set. Several must have the same value.
    func only(of keys: [String]) throws(ClientError) -> (key: String, value: String)? {
        guard let key = firstSet(of: keys), let value = self[key] else { return nil }
        if let other = keys.first(where: { self[$0] != nil && self[$0] != value }) {
            throw .settings("\(key) and \(other) contradict each other: remove one of them")
        }
        return (key, value)
    }

    package mutating func remove(_ keys: [String]) { for key in keys { values[key] = nil } }

    /// One message for each security setting that would not take effect.
    package var unsupported: [String] {
        values.keys.sorted().filter(Self.concernsSecurity).compactMap(problem)
    }

    private func problem(of key: String) -> String? {
        if Self.keys.contains(key) { return nil }
        // Without its separator, a password becomes part of the key.
        if let known = Self.keys.first(where: { $0.hasSuffix("password") && key.hasPrefix($0) }) {
            return "a setting starts with \(known): write it as \(known)=VALUE"
        }
        guard let value = self[key], !Self.harmlessPrefixes.contains(where: key.hasPrefix) else {
            return nil
        }
        guard let allowed = Self.implied[key] else {
            return "\(key) is not supported: \(Self.remedy(for: key))"
        }
        return allowed.contains(value.lowercased())
            ? nil : "this value of \(key) is not supported: remove the setting"
    }

    private static func remedy(for key: String) -> String {
        if key.contains("oauthbearer") {
            return "fetch the token with another tool and set millrace.sasl.token.file"
        }
        if key.hasSuffix(".class") { return "Java classes cannot be loaded; remove the setting" }
        return "check its spelling, or remove it"
    }
}
