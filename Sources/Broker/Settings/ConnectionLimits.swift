internal import Glibc

/// How many connections there may be at one time. The settings may change while the node runs.
package struct ConnectionLimits: Hashable, Sendable {
    /// `max.connections`
    package var total: Int
    /// `max.connections.per.ip`
    package var perAddress: Int
    /// `max.connections.per.ip.overrides`, by address.
    package var overrides: [String: Int]

    static let overridesKey = "max.connections.per.ip.overrides"

    /// - Throws: if an override is not `address:count`, with an IP address.
    init(_ value: (String) -> ConfigValue?) throws(ConfigError) {
        func limit(_ name: String) -> Int {
            if case .integer(let limit)? = value(name) { Int(clamping: limit) } else { .max }
        }
        total = limit("max.connections")
        perAddress = limit("max.connections.per.ip")
        overrides = try Self.overrides(value(Self.overridesKey)?.text ?? "")
    }

    /// The overrides that can be read.
    static func usable(_ value: ConfigValue?) -> ConfigValue {
        let entries = ConfigKey.elements(of: value?.text ?? "")
        return .list(entries.filter { (try? overrides($0)) != nil })
    }

    /// Whether an override is `name:count` with something other than an IP address as the name.
    static func namesHost(_ entry: String) -> Bool {
        guard let colon = entry.lastIndex(of: ":") else { return false }
        return Int(entry[entry.index(after: colon)...]) != nil
            && !isAddress(String(entry[..<colon]))
    }

    /// Reads `address:count,…`.
    static func overrides(_ text: String) throws(ConfigError) -> [String: Int] {
        var limits: [String: Int] = [:]
        for entry in ConfigKey.elements(of: text) {
            guard let colon = entry.lastIndex(of: ":"),
                let limit = Int(entry[entry.index(after: colon)...]), limit >= 0
            else { throw ConfigError("\(overridesKey): \(entry) is not address:count") }
            let address = String(entry[..<colon])
            // Kafka looks names up. To pass one over could lock out whom it is to let in.
            guard isAddress(address) else {
                throw ConfigError(
                    "\(overridesKey): \(address) is not an IP address; host names are not resolved")
            }
            limits[address] = limit
        }
        return limits
    }

    /// Whether it is an address of IPv4 or IPv6, which may stand in brackets.
    private static func isAddress(_ text: String) -> Bool {
        let hasBrackets = text.hasPrefix("[") && text.hasSuffix("]")
        let address = hasBrackets ? String(text.dropFirst().dropLast()) : text
        var bytes = in6_addr()
        return inet_pton(AF_INET, address, &bytes) == 1
            || inet_pton(AF_INET6, address, &bytes) == 1
    }
}
