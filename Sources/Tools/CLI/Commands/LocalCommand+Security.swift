internal import CommandIO
internal import Deployment
internal import Operations

/// The output that `millrace local` adds for a secure cluster.
extension LocalCommand {
    /// The addresses of the authenticated listeners, by their keys in `bootstrap`.
    static func listeners(_ security: LocalCluster.Security) -> [(String, String?)] {
        [
            ("mtls", security.mtls), ("sasl_plaintext", security.saslPlaintext),
            ("sasl_ssl", security.saslSSL),
        ]
    }

    /// The JSON members `users`, `client` and `admin`.
    static func credentials(_ security: LocalCluster.Security) -> [(String, JSONValue)] {
        func json(_ pair: LocalCluster.KeyPair) -> JSONValue {
            .object([("cert", .text(pair.certificate)), ("key", .text(pair.key))])
        }
        let users = security.users.map { name, file -> (String, JSONValue) in
            (name, .object([("name", .text(name)), ("password_file", .text(file))]))
        }
        return [
            ("users", .object(users)), ("client", json(security.client)),
            ("admin", json(security.admin)),
        ]
    }

    static func note(_ security: LocalCluster.Security) {
        for case (let name, let addresses?) in listeners(security) {
            Terminal.note("\(name.uppercased()): \(addresses)")
        }
        for (name, file) in security.users { Terminal.note("Password of \(name): \(file)") }
    }
}
