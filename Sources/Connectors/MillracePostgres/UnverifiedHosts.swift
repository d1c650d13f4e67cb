internal import Glibc

/// The servers that get a password without verification. `network.py` has the same rule for the
/// stores that run in Python.
enum UnverifiedHosts {
    private static let variable = "MILLRACE_UNVERIFIED_DATABASES"

    static func advice(for hosts: [String]) -> String {
        let value = hosts.isEmpty ? "HOST" : hosts.joined(separator: ",")
        return "set the variable \(variable)=\(value) (for a job, as a secret of that name)"
    }

    /// Whether the user has listed the host.
    static func includes(_ host: String) -> Bool {
        func name(_ text: some StringProtocol) -> [Substring] {
            text.lowercased().split(separator: ".")
        }
        let listed = getenv(variable).map { String(cString: $0) } ?? ""
        return listed.split { $0 == "," || $0.isWhitespace }.contains {
            $0 == "*" || name($0) == name(host)
        }
    }

    /// An address of the host, preferably of IPv4; nil unless all of them are on loopback.
    static func loopbackAddress(of host: String) -> String? {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        guard !host.isEmpty, !host.hasPrefix("/"), getaddrinfo(host, nil, &hints, &list) == 0,
            let list
        else { return nil }
        defer { freeaddrinfo(list) }

        let addresses = sequence(first: list) { $0.pointee.ai_next }.map { entry in
            var text = [CChar](repeating: 0, count: 64)
            let address = entry.pointee.ai_addr
            let length = entry.pointee.ai_addrlen
            getnameinfo(address, length, &text, 64, nil, 0, NI_NUMERICHOST)
            return String(decoding: text.prefix { $0 != 0 }.map(UInt8.init), as: UTF8.self)
        }
        return addresses.allSatisfy { $0.hasPrefix("127.") || $0 == "::1" } ? addresses.min() : nil
    }
}
