internal import Server
internal import Settings

/// Adds listeners, authentication and ACLs to the server.properties of a `cluster init` node.
struct NodeSecurityEdit {
    private static let clientAuth = "listener.name.ssl.ssl.client.auth"
    private static let privateClientAuth = "listener.name.private_ssl.ssl.client.auth"
    private static let anonymous = "User:ANONYMOUS"
    private static let temporaryNote = "# millrace cluster secure enforce removes the super users "

    let name: String
    private(set) var file: PropertiesFile
    /// The settings before any edit.
    let settings: NodeSettings
    /// The inter-broker listener's port.
    let brokerPort: UInt16
    /// The advertised address of the SSL listener.
    let clientAddress: NodeSettings.Address
    /// The advertised address of the SASL_SSL listener, which may not exist yet.
    let saslAddress: NodeSettings.Address
    private let saslListener: NodeSettings.Address
    /// The advertised address for workers: that of the private listener, if there is one.
    private(set) var workerAddress: NodeSettings.Address
    /// The same for jobs and services, which use SASL.
    private(set) var jobAddress: NodeSettings.Address

    init(name: String, directory: String) throws(CommandError) {
        let file = try PropertiesFile(path: "\(directory)/\(name)/server.properties")
        let settings = try Self.settings(of: file)
        func listener(_ name: String) -> ListenerSettings? {
            settings.listeners.first { $0.name == name }
        }
        guard let clients = listener("SSL"), let host = clients.advertisedHost,
            let brokers = listener("INTERNAL"), settings.interBrokerListener == brokers.name
        else {
            throw CommandError(
                "\(file.path) lacks the SSL and INTERNAL listeners of millrace cluster init: "
                    + "restore them, or secure this node manually")
        }
        let advertised = clients.advertisedPort ?? clients.port
        guard max(clients.port, advertised) <= UInt16.max - 3 else {
            throw CommandError(
                "\(file.path): SASL_SSL uses the client port plus 3, so the client port must be "
                    + "at most 65532")
        }
        self.name = name
        self.file = file
        brokerPort = brokers.port
        self.settings = settings
        clientAddress = .init(host: host, port: advertised)
        saslListener = .init(host: clients.host, port: clients.port + 3)
        let sasl = listener("SASL_SSL")
        saslAddress = .init(
            host: sasl?.advertisedHost ?? host,
            port: sasl.map { $0.advertisedPort ?? $0.port } ?? advertised + 3)
        workerAddress = clientAddress
        jobAddress = saslAddress
        readPrivateAddresses(from: settings)
    }

    private mutating func readPrivateAddresses(from settings: NodeSettings) {
        for listener in settings.listeners {
            guard let address = listener.advertisedAddress else { continue }
            if listener.name == PrivateListeners.ssl { workerAddress = address }
            if listener.name == PrivateListeners.sasl { jobAddress = address }
        }
    }

    private func hasListener(_ name: String) -> Bool {
        file.list("listeners").contains { $0.hasPrefix("\(name):") }
    }

    /// Repeats each client listener at the internal address, with the node's own certificate.
    mutating func addPrivateListeners() throws(CommandError) {
        guard let brokers = settings.listeners.first(where: { $0.name == "INTERNAL" }),
            let host = brokers.advertisedHost, brokerPort <= UInt16.max - 4
        else {
            throw CommandError(
                "\(file.path): private listeners use the address of INTERNAL and its port plus 3 "
                    + "and 4: advertise that listener, with a port of at most 65531")
        }

        let listeners: [(String, String, UInt16)] = [
            ("SSL", PrivateListeners.ssl, brokerPort + 3),
            ("SASL_SSL", PrivateListeners.sasl, brokerPort + 4),
        ]
        for (original, name, port) in listeners where hasListener(original) && !hasListener(name) {
            let bound = NodeSettings.Address(host: brokers.host, port: port)
            let advertised = NodeSettings.Address(host: host, port: port)
            add("\(name)://\(bound)", to: "listeners")
            add("\(name)://\(advertised)", to: "advertised.listeners")
            add("\(name):\(original)", to: "listener.security.protocol.map")

            let prefix = "listener.name.\(original.lowercased())."
            for key in file.keys where key.hasPrefix(prefix) {
                let setting = String(key.dropFirst(prefix.count))
                guard !setting.contains("ssl.key"), !setting.contains("ssl.certificate"),
                    let value = file[key]
                else { continue }
                file.set("listener.name.\(name.lowercased()).\(setting)", value)
            }
        }
        let edited = try Self.settings(of: file)
        readPrivateAddresses(from: edited)
    }

    /// The `ssl.client.auth` keys of the listeners that accept client certificates.
    private var clientAuthKeys: [String] {
        [Self.clientAuth] + (hasListener(PrivateListeners.ssl) ? [Self.privateClientAuth] : [])
    }

    private var superUsers: [String] { file.list("super.users", separator: ";") }

    var stage: ClusterSecurity.Stage {
        guard file[SecurityDefaults.authorizer.key]?.isEmpty == false,
            hasListener("SASL_SSL")
        else { return .open }
        let isOpen =
            superUsers.contains(Self.anonymous)
            || clientAuthKeys.contains { file[$0] != "required" }
        return isOpen ? .prepared : .enforced
    }

    /// Enables the authorizer without denying any existing client.
    /// - Parameter holders: the principals of existing certificates, which stop being anonymous.
    mutating func prepare(tokenSecret: String, holders: [String]) throws(CommandError) {
        guard stage == .open else { return }
        let rules = SecurityDefaults.mappingRules
        let accepted = [nil, "DEFAULT", rules.value, SecurityDefaults.formerMappingRules]
        for key in [rules.key, "listener.name.ssl.\(rules.key)"]
        where !accepted.contains(file[key]) {
            throw CommandError(
                "\(file.path) sets \(key), but the generated certificates need their own rule: "
                    + "remove the setting, and add your rules again after prepare")
        }
        file.append("")
        file.append("# Authentication and authorization")
        add("SASL_SSL://\(saslListener)", to: "listeners")
        add("SASL_SSL://\(saslAddress)", to: "advertised.listeners")
        add("SASL_SSL:SASL_SSL", to: "listener.security.protocol.map")
        for key in clientAuthKeys {
            let isRequired = (file[key] ?? file["ssl.client.auth"]) == "required"
            file.set(key, isRequired ? "required" : "requested")
        }
        file.set(rules.key, rules.value)
        file.setDefault(SecurityDefaults.mechanisms)
        file.setDefault((SecurityDefaults.tokenSecretKey, tokenSecret))
        file.set(SecurityDefaults.authorizer.key, SecurityDefaults.authorizer.value)
        let admin = "User:\(ClusterSecurity.adminName)"
        let permanent = superUsers + (superUsers.contains(admin) ? [] : [admin])
        let temporary = ([Self.anonymous] + holders).filter { !permanent.contains($0) }
        file.append(Self.temporaryNote + temporary.joined(separator: ";"))
        file.set("super.users", (permanent + temporary).joined(separator: ";"))
        if hasListener(PrivateListeners.ssl) { try addPrivateListeners() }
        _ = try Self.settings(of: file)
    }

    /// Removes the temporary super users of `prepare`, and requires certificates.
    mutating func enforce() throws(CommandError) {
        let noted = file.removeLine(startingWith: Self.temporaryNote)?.split(separator: ";") ?? []
        let removed = [Self.anonymous] + noted.map(String.init)
        file.set("super.users", superUsers.filter { !removed.contains($0) }.joined(separator: ";"))
        for key in clientAuthKeys { file.set(key, "required") }
        _ = try Self.settings(of: file)
    }

    /// Appends `NAME:…` to a list that has no element for that listener.
    private mutating func add(_ element: String, to key: String) {
        let elements = file.list(key)
        let name = element.prefix { $0 != ":" }
        guard !elements.contains(where: { $0.hasPrefix("\(name):") }) else { return }
        file.set(key, (elements + [element]).joined(separator: ","))
    }

    static func settings(of file: PropertiesFile) throws(CommandError) -> NodeSettings {
        do throws(ConfigError) {
            return try SettingsLoader.settings(
                from: ServerConfig(
                    file: (file.path, file.text), environment: SettingsLoader.providerEnvironment(),
                    overrides: []))
        } catch {
            let text = error.description
            throw CommandError(text.hasPrefix(file.path) ? text : "\(file.path): \(text)")
        }
    }
}

extension ListenerSettings {
    var advertisedAddress: NodeSettings.Address? {
        advertisedHost.map { NodeSettings.Address(host: $0, port: advertisedPort ?? port) }
    }
}
