/// A list of bootstrap addresses. As in Kafka, each may have a scheme: `SSL://host:9093`.
package struct BootstrapServers: Sendable, Equatable {
    /// An unknown scheme, which may be meant to ask for TLS.
    package struct UnknownScheme: Error, CustomStringConvertible {
        let scheme: String

        package var description: String {
            "unknown scheme \(scheme)://: use SSL://, SASL_SSL://, SASL_PLAINTEXT://, "
                + "PLAINTEXT:// or only host:port"
        }
    }

    /// The list without schemes.
    package var addresses: String
    /// Whether any address has the scheme `SSL://` or `SASL_SSL://`.
    package var requiresTLS: Bool
    /// Whether any address has a SASL scheme.
    package var requiresSASL: Bool

    package init(_ text: String) throws(UnknownScheme) {
        var schemes: [String] = []
        addresses = text.split(separator: ",").map { entry in
            guard let mark = entry.firstRange(of: "://") else { return String(entry).trimmed }
            schemes.append(entry[..<mark.lowerBound].uppercased().trimmed)
            return String(entry[mark.upperBound...]).trimmed
        }.joined(separator: ",")
        let known = ["PLAINTEXT", "SSL", "TLS", "SASL_PLAINTEXT", "SASL_SSL"]
        if let scheme = schemes.first(where: { !known.contains($0) }) {
            throw UnknownScheme(scheme: scheme)
        }
        requiresTLS = schemes.contains { $0.hasSuffix("SSL") || $0 == "TLS" }
        requiresSASL = schemes.contains { $0.hasPrefix("SASL") }
    }
}
