/// Recognizes settings that ask for authorization, authentication or encryption. Such a setting
/// must take effect or stop the start: a warning is not enough.
enum SecurityRequests {
    private static let saslKeys: Set = [
        "sasl.enabled.mechanisms", "sasl.jaas.config", "sasl.mechanism.inter.broker.protocol",
        "sasl.mechanism.controller.protocol", "sasl.server.callback.handler.class",
        "sasl.kerberos.service.name", "sasl.oauthbearer.jwks.endpoint.url",
        "sasl.oauthbearer.expected.audience", "sasl.oauthbearer.expected.issuer",
        "delegation.token.secret.key",
    ]
    private static let pluginKeys: Set = [
        "principal.builder.class", "ssl.engine.factory.class", "security.providers",
        "ssl.provider", "ssl.trustmanager.algorithm",
    ]
    static let trustKeys: Set = [
        "ssl.truststore.location", "ssl.truststore.certificates", "millrace.ssl.ca.file",
    ]
    static let identityKeys: Set = [
        "ssl.keystore.location", "ssl.keystore.key", "ssl.keystore.certificate.chain",
        "millrace.ssl.certificate.file", "millrace.ssl.key.file",
    ]

    /// Why this version cannot enforce the value on any listener; nil if that is not the case.
    static func unsupported(_ name: String, _ text: String) -> String? {
        if text.isEmpty || text == ConfigTable.broker[name]?.defaultValue { return nil }
        if name == "authorizer.class.name" {
            return "this version has no authorizer, so every client would be allowed everything; "
                + "remove the setting, and limit access with ssl.client.auth=required"
        }
        if saslKeys.contains(name) {
            return "this version has no SASL, so clients would not be authenticated; remove the "
                + "setting, and authenticate clients with ssl.client.auth=required"
        }
        // These name Java's built-in implementations, which OpenSSL replaces.
        let builtIn = [
            "SunX509", "SunJSSE", "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
        ]
        guard pluginKeys.contains(name), !builtIn.contains(text) else { return nil }
        return "Java security plug-ins cannot be loaded; remove the setting"
    }

    /// Whether an unknown key is probably a misspelled or unsupported security setting.
    static func resemblesSecurityKey(_ key: String) -> Bool {
        let name = key.hasPrefix("millrace.") ? String(key.dropFirst("millrace.".count)) : key
        return ["ssl.", "sasl.", "security.", "authorizer.", "super.users", "allow.everyone."]
            .contains {
                name.hasPrefix($0) || ListenerKey(name).name.hasPrefix($0)
                    || name.contains(".sasl.")
            }
    }

    /// Whether the value limits which peers, protocol versions or ciphers a TLS listener accepts.
    static func restrictsTLS(_ name: String, _ text: String) -> Bool {
        if name == "ssl.client.auth" { return text.lowercased() == "required" }
        let lists = ["ssl.enabled.protocols", "ssl.cipher.suites"]
        return !text.isEmpty && (trustKeys.contains(name) || lists.contains(name))
    }

    /// Whether ignoring the value would make the node less secure than the operator intends.
    static func asksForSecurity(_ name: String, _ text: String) -> Bool {
        if unsupported(name, text) != nil || restrictsTLS(name, text) { return true }
        let entries = ConfigKey.elements(of: text.uppercased())
        func isSecure(_ word: Substring?) -> Bool {
            word.flatMap { SecurityProtocol(rawValue: String($0)) }.map { $0 != .plaintext } == true
        }
        switch name {
        case "security.inter.broker.protocol", "listeners":
            return entries.contains { isSecure($0.split(separator: ":").first) }
        case "listener.security.protocol.map":
            // Entries such as SSL:SSL only repeat the default map.
            return entries.map { $0.split(separator: ":") }
                .contains { $0.first != $0.last && isSecure($0.last) }
        default: return false
        }
    }
}

/// The value of `ssl.enabled.protocols`.
struct TLSProtocols {
    private static let supported = ["TLSv1.2", "TLSv1.3"]
    private static let obsolete = ["TLSv1.1", "TLSv1", "SSLv3", "SSLv2", "SSLv2Hello"]

    /// Empty if the list is empty, which enables both supported versions.
    var enabled: [String] = []
    /// Versions that Java knows but that are never offered.
    var dropped: [String] = []

    /// - Throws: for an unknown name, or if no supported version remains.
    init(_ text: String) throws(ConfigError) {
        let fix = "use TLSv1.2, TLSv1.3 or both"
        for name in ConfigKey.elements(of: text) where !name.isEmpty {
            func matches(_ known: String) -> Bool { known.lowercased() == name.lowercased() }
            if let version = Self.supported.first(where: matches) {
                enabled.append(version)
            } else if let version = Self.obsolete.first(where: matches) {
                dropped.append(version)
            } else {
                throw ConfigError("ssl.enabled.protocols: unknown protocol \(name): \(fix)")
            }
        }
        if enabled.isEmpty, !dropped.isEmpty {
            throw ConfigError("ssl.enabled.protocols=\(text) has no supported version: \(fix)")
        }
    }
}

extension ConfigKey {
    /// Whether any value but the default stops the start.
    var isUnsupportedSecurity: Bool { SecurityRequests.unsupported(name, "-") != nil }
}
