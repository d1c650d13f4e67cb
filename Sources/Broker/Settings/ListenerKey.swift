/// A broker setting's key, split into the optional `listener.name.NAME.` and SASL mechanism
/// prefixes and the rest.
struct ListenerKey: Hashable, CustomStringConvertible {
    static let prefix = "listener.name."
    static let mechanisms = ["plain", "scram-sha-256", "scram-sha-512", "oauthbearer", "gssapi"]

    /// In lower case; nil without a prefix.
    var listener: String?
    /// In lower case; nil without a prefix.
    var mechanism: String?
    var name: String

    init(_ key: String) {
        let rest = key.dropFirst(Self.prefix.count)
        guard key.hasPrefix(Self.prefix), let dot = rest.firstIndex(of: ".") else {
            name = key
            return
        }
        let setting = String(rest[rest.index(after: dot)...])
        listener = rest[..<dot].lowercased()
        mechanism = Self.mechanisms.first { setting.lowercased().hasPrefix("\($0).") }
        name = String(setting.dropFirst(mechanism.map { $0.count + 1 } ?? 0))
    }

    /// The key without the listener prefix.
    var nameInListener: String { mechanism.map { "\($0).\(name)" } ?? name }

    var description: String { listener.map { "\(Self.prefix)\($0).\(nameInListener)" } ?? name }
}
