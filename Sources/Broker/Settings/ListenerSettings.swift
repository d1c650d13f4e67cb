internal import MillraceBase

/// How the bytes of a listener travel.
package enum SecurityProtocol: String, Sendable, CaseIterable {
    case plaintext = "PLAINTEXT"
    case ssl = "SSL"
    case saslPlaintext = "SASL_PLAINTEXT"
    case saslSSL = "SASL_SSL"

    package var usesSASL: Bool { self == .saslPlaintext || self == .saslSSL }
    package var usesTLS: Bool { self == .ssl || self == .saslSSL }

    /// Kafka's number for it, in broker registrations.
    package var code: Int16 {
        switch self {
        case .plaintext: 0
        case .ssl: 1
        case .saslPlaintext: 2
        case .saslSSL: 3
        }
    }
}

/// A place to find something in PEM.
package enum PEMSource: Sendable, Equatable {
    case file(String)
    case text(String)
}

/// TLS of one listener.
package struct TLSSettings: Sendable, Equatable {
    /// Whether a client shows a certificate.
    package enum ClientAuthentication: String, Sendable {
        case none, requested, required
    }
    /// The whole chain, in any order; may be the same file as `privateKey`.
    package var certificateChain: PEMSource
    package var privateKey: PEMSource
    package var keyPassword: String?
    /// What clients' certificates are checked against; nil: the system's authorities.
    package var authorities: PEMSource?
    package var clientAuthentication: ClientAuthentication
    /// `TLSv1.2`, `TLSv1.3`.
    package var protocols: [String]
    /// Empty: the library's.
    package var cipherSuites: [String]
    /// Whether this node finds the host that it connects to in that one's certificate.
    package var checksHostNames: Bool
    /// Passwords of PKCS#12 stores.
    package var keyStorePassword: String?
    package var trustStorePassword: String?
}

/// One entry of `listeners`.
package struct ListenerSettings: Sendable, Equatable {
    package var name: String
    package var securityProtocol: SecurityProtocol
    /// Without brackets; empty: all addresses of both families.
    package var host: String
    /// 0: a free one, chosen by the system.
    package var port: UInt16
    /// What clients are told; nil: found out when the socket is bound.
    package var advertisedHost: String?
    /// nil: the port that was bound.
    package var advertisedPort: UInt16?
    /// Whether it is one of `controller.listener.names`, which clients do not use.
    package var isController: Bool
    /// nil for a listener without TLS.
    package var tls: TLSSettings?
}

/// `NAME://host:port` as text.
struct Endpoint: Equatable {
    var name: String
    var host: String
    var port: UInt16

    /// Reads one endpoint; the host may be empty, an IPv6 address in brackets, or a name.
    init(_ text: String, key: String) throws(ConfigError) {
        guard let scheme = text.firstRange(of: "://") else {
            throw ConfigError("\(key): \(text) is not NAME://host:port")
        }
        name = text[..<scheme.lowerBound].uppercased()
        (host, port) = try Self.hostAndPort(String(text[scheme.upperBound...]), key: key)
        if name.isEmpty { throw ConfigError("\(key): \(text) has no listener name") }
    }

    /// `host:port`, `[v6]:port` or `:port`.
    static func hostAndPort(
        _ text: String, key: String
    ) throws(ConfigError) -> (host: String, port: UInt16) {
        guard let colon = text.lastIndex(of: ":"),
            let port = UInt16(text[text.index(after: colon)...])
        else { throw ConfigError("\(key): \(text) does not end in a port from 0 to 65535") }
        var host = String(text[..<colon])
        if host.hasPrefix("["), host.hasSuffix("]") {
            host = String(host.dropFirst().dropLast())
        } else if host.contains(":") {
            throw ConfigError("\(key): \(text): put an IPv6 address in brackets, as in [::1]:9092")
        }
        return (host, port)
    }
}

extension ListenerSettings {
    static func isWildcard(_ host: String) -> Bool { ["", "0.0.0.0", "::"].contains(host) }

    /// All listeners of a node, from `listeners`, `advertised.listeners`, the protocol map and the
    /// settings of TLS.
    static func all(
        of config: ServerConfig, roles: NodeSettings.Roles
    ) throws(ConfigError) -> [ListenerSettings] {
        let protocols = try protocolMap(config)
        let controllers = Set(config.list("controller.listener.names").map { $0.uppercased() })
        var advertised: [String: Endpoint] = [:]
        for text in config.list("advertised.listeners") {
            let endpoint = try Endpoint(text, key: "advertised.listeners")
            if ["0.0.0.0", "::"].contains(endpoint.host) {
                throw ConfigError(
                    "advertised.listeners cannot use the nonroutable meta-address "
                        + "\(endpoint.host). Use a routable IP address.")
            }
            if advertised.updateValue(endpoint, forKey: endpoint.name) != nil {
                throw ConfigError("advertised.listeners: \(endpoint.name) is listed more than once")
            }
        }
        var listeners: [ListenerSettings] = []
        for text in config.list("listeners") {
            var endpoint = try Endpoint(text, key: "listeners")
            if config.explicit["listeners"] == nil, config.list("advertised.listeners").isEmpty {
                endpoint.host = "127.0.0.1"
            }
            guard let securityProtocol = protocols[endpoint.name] else {
                throw ConfigError(
                    "listeners: no security protocol defined for listener \(endpoint.name); "
                        + "add it to listener.security.protocol.map")
            }
            let told = advertised.removeValue(forKey: endpoint.name)
            let ownHost = isWildcard(endpoint.host) ? nil : endpoint.host
            listeners.append(
                ListenerSettings(
                    name: endpoint.name, securityProtocol: securityProtocol, host: endpoint.host,
                    port: endpoint.port,
                    advertisedHost: told.map(\.host).flatMap { $0.isEmpty ? nil : $0 } ?? ownHost,
                    advertisedPort: told.map(\.port) ?? (endpoint.port == 0 ? nil : endpoint.port),
                    isController: controllers.contains(endpoint.name),
                    tls: try TLSSettings.of(endpoint.name, securityProtocol) {
                        config.value($0, listener: endpoint.name)
                    }))
        }
        if let left = advertised.keys.min() {
            throw ConfigError("advertised.listeners: \(left) is not defined in listeners")
        }
        try checkDistinct(listeners)
        try check(listeners, for: roles)
        return listeners
    }

    private static func checkDistinct(_ listeners: [ListenerSettings]) throws(ConfigError) {
        var names: Set<String> = []
        var places: Set<String> = []
        for listener in listeners {
            if !names.insert(listener.name).inserted {
                throw ConfigError("listeners: each listener must have a different name")
            }
            let place = "\(listener.host) \(listener.port)"
            if listener.port != 0, !places.insert(place).inserted {
                throw ConfigError("listeners: each listener must have a different port")
            }
        }
    }

    private static func check(
        _ listeners: [ListenerSettings], for roles: NodeSettings.Roles
    ) throws(ConfigError) {
        if roles.contains(.broker) {
            guard listeners.allSatisfy(\.isController) else { return }
            throw ConfigError(
                "There must be at least one broker advertised listener. Perhaps all listeners "
                    + "appear in controller.listener.names?")
        }
        guard listeners.allSatisfy(\.isController) else {
            throw ConfigError(
                "The listeners config must only contain KRaft controller listeners from "
                    + "controller.listener.names when process.roles=controller")
        }
    }

    /// `listener.security.protocol.map`. Where it is not given, controllers' listeners are plain
    /// text, unless another listener's name says that the cluster has TLS: then Kafka wants the
    /// map, so that nobody opens a plain one by forgetting it.
    static func protocolMap(
        _ config: ServerConfig
    ) throws(ConfigError) -> [String: SecurityProtocol] {
        let key = "listener.security.protocol.map"
        var map: [String: SecurityProtocol] = [:]
        for entry in (config.value(key)?.text ?? "").split(separator: ",") {
            let parts = entry.split(separator: ":", omittingEmptySubsequences: false)
                .map { String($0).trimmed.uppercased() }
            guard parts.count == 2, let value = SecurityProtocol(rawValue: parts[1]) else {
                let known = SecurityProtocol.allCases.map(\.rawValue).joined(separator: ", ")
                throw ConfigError("\(key): \(entry) is not NAME:PROTOCOL with one of \(known)")
            }
            map[parts[0]] = value
        }
        if config.explicit[key] != nil { return map }
        let controllers = config.list("controller.listener.names").map { $0.uppercased() }
        let listeners = config.list("listeners").map { text in
            text.firstRange(of: "://").map { text[..<$0.lowerBound].uppercased() } ?? ""
        }
        let isSecured = (controllers + listeners).contains { name in
            SecurityProtocol(rawValue: name).map { $0 != .plaintext } ?? false
        }
        if !isSecured { for name in controllers where map[name] == nil { map[name] = .plaintext } }
        return map
    }
}

extension TLSSettings {
    /// TLS of a listener, nil where its protocol has none.
    static func of(
        _ listener: String, _ securityProtocol: SecurityProtocol,
        _ setting: (String) -> ConfigValue?
    ) throws(ConfigError) -> TLSSettings? {
        guard securityProtocol.usesTLS else { return nil }
        func value(_ key: String) -> String? {
            let text = setting(key)?.text
            return text?.isEmpty == true ? nil : text
        }
        // Values stored by earlier releases have not been checked for pasted keys.
        for key in SecurityRequests.identityKeys.union(SecurityRequests.trustKeys).sorted() {
            guard let row = ConfigTable.broker[key], let text = value(key) else { continue }
            try SecretText.check(text, of: row)
        }
        let (chain, key) = try certificate(listener, value)
        return TLSSettings(
            certificateChain: chain, privateKey: key, keyPassword: value("ssl.key.password"),
            authorities: try authorities(listener, value),
            clientAuthentication: value("ssl.client.auth").flatMap(ClientAuthentication.init)
                ?? .none,
            protocols: try TLSProtocols(value("ssl.enabled.protocols") ?? "").enabled,
            cipherSuites: ConfigKey.elements(of: value("ssl.cipher.suites") ?? ""),
            checksHostNames: value("ssl.endpoint.identification.algorithm") != nil,
            keyStorePassword: value("ssl.keystore.password"),
            trustStorePassword: value("ssl.truststore.password"))
    }

    private static func certificate(
        _ listener: String, _ value: (String) -> String?
    ) throws(ConfigError) -> (chain: PEMSource, key: PEMSource) {
        if let file = value("millrace.ssl.certificate.file") {
            guard let key = value("millrace.ssl.key.file") else {
                throw ConfigError(
                    "listener \(listener): millrace.ssl.certificate.file requires "
                        + "millrace.ssl.key.file")
            }
            return (.file(file), .file(key))
        }
        let type = value("ssl.keystore.type") ?? ""
        if let key = value("ssl.keystore.key"), let chain = value("ssl.keystore.certificate.chain")
        {
            try checkStoreType(type, listener, "ssl.keystore.type")
            return (.text(chain), .text(key))
        }
        guard let location = value("ssl.keystore.location") else {
            throw ConfigError(
                "listener \(listener): TLS needs a certificate: set ssl.keystore.location, or "
                    + "millrace.ssl.certificate.file and millrace.ssl.key.file")
        }
        try checkStoreType(type, listener, "ssl.keystore.type")
        return (.file(location), .file(location))
    }

    private static func authorities(
        _ listener: String, _ value: (String) -> String?
    ) throws(ConfigError) -> PEMSource? {
        if let file = value("millrace.ssl.ca.file") { return .file(file) }
        let found =
            value("ssl.truststore.certificates").map(PEMSource.text)
            ?? value("ssl.truststore.location").map(PEMSource.file)
        if found != nil {
            try checkStoreType(value("ssl.truststore.type") ?? "", listener, "ssl.truststore.type")
        }
        return found
    }

    /// The content decides the format. JKS is Kafka's default, also for PKCS#12 files.
    private static func checkStoreType(
        _ type: String, _ listener: String, _ key: String
    ) throws(ConfigError) {
        if ["", "PEM", "PKCS12", "JKS"].contains(type.uppercased()) { return }
        throw ConfigError(
            "listener \(listener): \(key)=\(type) is not supported: use PEM or PKCS12")
    }
}
