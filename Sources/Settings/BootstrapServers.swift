internal import MillraceBase

/// A list of bootstrap addresses. As in Kafka, each may have a scheme: `SSL://host:9093`.
package struct BootstrapServers: Sendable, Equatable {
    /// The list without schemes.
    package var addresses: String
    /// Whether any address has the scheme `SSL://`.
    package var requiresTLS: Bool

    /// - Parameter key: the setting or flag, for messages.
    /// - Throws: for a SASL scheme, and for an unknown one, which may be meant to ask for TLS.
    package init(_ text: String, key: String) throws(ConfigError) {
        var schemes: [String] = []
        addresses = text.split(separator: ",").map { entry in
            guard let mark = entry.firstRange(of: "://") else { return String(entry).trimmed }
            schemes.append(entry[..<mark.lowerBound].uppercased().trimmed)
            return String(entry[mark.upperBound...]).trimmed
        }.joined(separator: ",")
        if let scheme = schemes.first(where: { $0.hasPrefix("SASL") }) {
            throw ConfigError(
                "\(key): \(scheme):// is not supported because this version has no SASL: use an "
                    + "SSL listener")
        }
        if let scheme = schemes.first(where: { !["PLAINTEXT", "SSL", "TLS"].contains($0) }) {
            throw ConfigError(
                "\(key): unknown scheme \(scheme)://: use SSL://, PLAINTEXT:// or only host:port")
        }
        requiresTLS = schemes.contains { $0 == "SSL" || $0 == "TLS" }
    }
}
