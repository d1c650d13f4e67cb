internal import MillraceBase
internal import MillraceClient
internal import SQLConnectors
internal import SparkWire

/// The address, TLS and SASL options of a Kafka source or sink.
struct KafkaEndpoint: Hashable {
    static let addressKey = "kafka.bootstrap.servers"
    /// The setting that gives each source and sink its own endpoint.
    static let ownSetting = "spark.millrace.kafka.servers=program"
    private static let prefix = "kafka."

    var servers: String?
    /// By the names of Kafka's client. The values can be passwords.
    var security: [String: String] = [:]

    /// - Parameter options: With keys in lower case.
    init(_ options: [String: String]) {
        servers = options[Self.addressKey].map(\.trimmed).flatMap { $0.isEmpty ? nil : $0 }
        for (key, value) in options where key != Self.addressKey && Self.reads(key) {
            security[String(key.dropFirst(Self.prefix.count))] = value.trimmed
        }
    }

    static func reads(_ key: String) -> Bool {
        key == addressKey
            || key.hasPrefix(prefix)
                && ClientProperties.concernsSecurity(String(key.dropFirst(prefix.count)))
    }

    /// The security settings with their secrets. As in Java's client, `security.protocol` decides
    /// which of the others have an effect.
    func properties(warn: (String) -> Void) throws(SparkError) -> [String: String] {
        let schemes = servers.flatMap { try? BootstrapServers($0) }
        let name = security["security.protocol"]?.uppercased() ?? "PLAINTEXT"
        let usesTLS = name.hasSuffix("SSL") || schemes?.requiresTLS == true
        let usesSASL = name.hasPrefix("SASL") || schemes?.requiresSASL == true
        var properties: [String: String] = [:]
        for (key, value) in security.sorted(by: <) {
            guard usesTLS || !key.contains("ssl."), usesSASL || !key.contains("sasl.") else {
                warn(
                    "the Kafka option '\(Self.display(key: key))' is ignored: it requires another "
                        + "kafka.security.protocol, such as SASL_SSL")
                continue
            }
            properties[key] = try SparkSecrets.resolve(
                value, encode: key == "sasl.jaas.config" ? Self.escapedForJAAS : { $0 })
        }
        return properties
    }

    private static func escapedForJAAS(_ text: String) -> String {
        text.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"")
    }

    static func display(key: String) -> String { (prefix + key).escapedForDisplay() }

    // MARK: Lists of addresses

    /// A list for messages and checkpoints.
    static func display(_ list: String) -> String {
        ProgramAddresses(list).entries.joined(separator: ",").escapedForDisplay()
    }

    /// Whether two lists have a broker in common.
    static func overlap(_ first: String, _ second: String) -> Bool {
        func brokers(_ list: String) -> Set<String> {
            Set(
                ProgramAddresses(list.lowercased()).entries.map {
                    $0.hasPrefix("127.0.0.1:") ? "localhost" + $0.dropFirst(9) : $0
                })
        }
        return first == second || !brokers(first).isDisjoint(with: brokers(second))
    }
}
