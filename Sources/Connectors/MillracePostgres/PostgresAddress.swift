internal import CMillracePostgres
internal import Glibc
package import MillraceStreams

/// A validated connection URL.
package struct PostgresAddress: Sendable, CustomStringConvertible {
    private static let tcpTimeoutSeconds = 30
    package static let sslModes = [
        "disable", "allow", "prefer", "require", "verify-ca", "verify-full",
    ]

    /// The libpq parameters in the URL.
    private var given: [String: String] = [:]
    /// Whether the URL has JDBC's `ssl=true`, which libpq would take for `sslmode=require`.
    private let requiresTLS: Bool

    /// - Throws: an error that does not quote the URL, which may contain a password.
    package init(_ url: String) throws(ConnectorError) {
        let invalid = ConnectorError(
            "the URL is not valid; use postgresql://USER@HOST:PORT/DATABASE, optionally followed "
                + "by libpq parameters such as ?sslmode=require", needsAction: true)
        let hasPassword = ConnectorError(
            "the URL must not contain a password; remove it, and put it in the secret that is "
                + "passed as `password:`", needsAction: true)
        guard let scheme = ["postgresql://", "postgres://"].first(where: url.hasPrefix),
            !url.utf8.contains(0)
        else { throw invalid }
        // libpq takes a password that contains "/" for a port and a database name.
        let location = url.dropFirst(scheme.count).prefix { $0 != "?" }
        if let end = location.lastIndex(of: "@"), location[..<end].contains(":") {
            throw hasPassword
        }
        let parts = url.split(separator: "?", maxSplits: 1)
        let query = parts.dropFirst().flatMap { $0.split(separator: "&") }
        let others = query.filter { $0 != "ssl=true" }.joined(separator: "&")
        requiresTLS = query.contains("ssl=true")
        guard let options = PQconninfoParse("\(parts[0])?\(others)", nil) else { throw invalid }
        defer { PQconninfoFree(options) }
        var option = options
        while let keyword = option.pointee.keyword {
            if let value = option.pointee.val, value.pointee != 0 {
                given[String(cString: keyword)] = String(cString: value)
            }
            option += 1
        }
        guard given["password"] == nil, given["sslpassword"] == nil else { throw hasPassword }
        guard list("port").allSatisfy({ $0.isEmpty || UInt16($0) ?? 0 > 0 }),
            given["connect_timeout"].map({ UInt16($0) != nil }) ?? true,
            given["sslmode"].map(Self.sslModes.contains) ?? true
        else { throw invalid }
    }

    /// The URL without its parameters.
    package var description: String {
        let ports = list("port")
        let servers = hosts.enumerated().map { index, host in
            let port = ports.count > index ? ports[index] : ports.first ?? ""
            return (host.contains(":") ? "[\(host)]" : host) + (port.isEmpty ? "" : ":\(port)")
        }
        let user = given["user"].map { "\($0)@" } ?? ""
        return "postgresql://\(user)\(servers.joined(separator: ","))/\(given["dbname"] ?? "")"
    }

    /// The URL's parameters with the sink's defaults.
    package var parameters: [String: String] {
        var all = given.merging([
            "sslmode": chosenMode ?? (isLocal ? unverifiedMode : "verify-full"),
            "tcp_user_timeout": "\(Self.tcpTimeoutSeconds * 1000)", "keepalives_idle": "10",
            "keepalives_interval": "5", "keepalives_count": "4",
            "fallback_application_name": "millrace",
        ]) { given, _ in given }
        all["client_encoding"] = "UTF8"
        if hosts.count > 1, all["target_session_attrs"] == nil {
            all["target_session_attrs"] = "read-write"
        }
        if all["sslmode"] == "verify-full", all["sslrootcert"] == nil, !Self.userHasCertificates {
            all["sslrootcert"] = Self.systemCertificates
        }
        // libpq would look for a final dot in the certificate.
        if all["sslmode"] == "verify-full", hosts.contains(where: { $0.hasSuffix(".") }) {
            all["host"] = hosts.map { $0.hasSuffix(".") ? $0.dropLast() : $0[...] }
                .joined(separator: ",")
        }
        return all
    }

    /// The `sslmode` of the URL or of the environment.
    private var chosenMode: String? {
        let inherited = getenv("PGSSLMODE").map { String(cString: $0) }
        return given["sslmode"] ?? (requiresTLS || inherited == "" ? nil : inherited)
    }

    private var unverifiedMode: String { requiresTLS ? "require" : "prefer" }

    /// How to connect without an edit of the URL; empty if the user has chosen a mode.
    var exemptionAdvice: String {
        guard chosenMode == nil, !isLocal else { return "" }
        return "; or, to accept an unverified server, " + UnverifiedHosts.advice(for: hosts)
    }

    /// The same address for a logical replication session.
    var replicating: Self {
        var address = self
        address.given["replication"] = "database"
        return address
    }

    /// The limit for connecting to one server.
    var connectTimeout: Duration {
        let seconds = given["connect_timeout"].flatMap { Int($0) } ?? 0
        return .seconds(seconds > 0 ? seconds : 10)
    }

    /// The parameters for each attempt to connect, with one host in each. libpq would wait for a
    /// silent host without a limit.
    package var attempts: [[String: String]] {
        guard chosenMode == nil else { return parametersByHost }
        return parametersByHost.map { parameters in
            let host = parameters["hostaddr"] ?? parameters["host"] ?? Self.inheritedHost
            var relaxed = parameters
            if !UnverifiedHosts.includes(host) {
                guard let address = UnverifiedHosts.loopbackAddress(of: host) else {
                    return parameters
                }
                // A second lookup could give another address.
                if host.lowercased() != "localhost" { relaxed["hostaddr"] = address }
            }
            relaxed["sslmode"] = unverifiedMode
            relaxed["sslrootcert"] = given["sslrootcert"]
            return relaxed
        }
    }

    private static var inheritedHost: String {
        (getenv("PGHOSTADDR") ?? getenv("PGHOST")).map { String(cString: $0) } ?? ""
    }

    private var parametersByHost: [[String: String]] {
        let all = parameters
        guard hosts.count > 1 else { return [all] }
        let wanted = all["target_session_attrs"]
        return (wanted == "prefer-standby" ? ["standby", "any"] : [wanted]).flatMap { role in
            hosts.indices.map { index in
                var own = all
                own["target_session_attrs"] = role
                for keyword in ["host", "hostaddr", "port"] {
                    let values = list(keyword)
                    if values.count == hosts.count { own[keyword] = values[index] }
                }
                return own
            }
        }
    }

    private var hosts: [String] { given["host"] == nil ? list("hostaddr") : list("host") }

    /// Without a host in the URL, the environment can name a remote one. That default is safe for
    /// Unix sockets too, because libpq ignores `sslmode` for them.
    private var isLocal: Bool {
        !hosts.isEmpty
            && (list("host") + list("hostaddr")).allSatisfy { host in
                var address = in_addr()
                if inet_pton(AF_INET, host, &address) == 1 {
                    return UInt32(bigEndian: address.s_addr) >> 24 == 127
                }
                return ["localhost", "::1"].contains(host.lowercased()) || host.hasPrefix("/")
            }
    }

    private static var userHasCertificates: Bool {
        if getenv("PGSSLROOTCERT") != nil { return true }
        guard let home = getenv("HOME") else { return false }
        return access(String(cString: home) + "/.postgresql/root.crt", R_OK) == 0
    }

    /// Debian's CA bundle, or `SSL_CERT_FILE` on a host without it.
    private static var systemCertificates: String {
        let debian = "/etc/ssl/certs/ca-certificates.crt"
        guard access(debian, R_OK) != 0, let file = getenv("SSL_CERT_FILE") else { return debian }
        return String(cString: file)
    }

    private func list(_ keyword: String) -> [String] {
        given[keyword]?.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
            ?? []
    }
}
