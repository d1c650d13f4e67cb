internal import Glibc
internal import MillraceNet
internal import Server
internal import Settings

/// The listeners and credentials of a cluster from `local up --secure`.
extension LocalCluster {
    /// The paths of a certificate and its private key.
    package typealias KeyPair = (certificate: String, key: String)

    /// How clients authenticate to a secure cluster.
    package struct Security: Sendable {
        /// `host:port[,host:port…]`; nil if `--config` removed the listener.
        package var mtls: String?
        package var saslPlaintext: String?
        package var saslSSL: String?
        /// The SCRAM users: `admin`, a super user, and `app`, which has no ACLs.
        package var users: [(name: String, passwordFile: String)]
        /// The certificate of `admin`, which can also sign jobs.
        package var admin: KeyPair
        /// The certificate of `app`.
        package var client: KeyPair
    }

    static let userNames = ["admin", "app"]

    private static func passwordFile(of user: String, in directory: String) -> String {
        "\(directory)/users/\(user).password"
    }

    /// Returns nil for a cluster that was created without `--secure`.
    func describeSecurity() throws(CommandError) -> Security? {
        guard access(Self.passwordFile(of: "admin", in: directory), F_OK) == 0 else { return nil }
        var listeners: [ListenerSettings] = []
        for node in nodes where !node.isDecommissioned {
            listeners += try node.settings().listeners
        }
        func addresses(_ name: String) -> String? {
            let found = listeners.filter { $0.name == name }.map { "\(LocalPlan.host):\($0.port)" }
            return found.isEmpty ? nil : found.joined(separator: ",")
        }
        func pair(_ name: String) -> KeyPair {
            ("\(directory)/ca/\(name).crt", "\(directory)/ca/\(name).key")
        }
        return Security(
            mtls: addresses("MTLS"), saslPlaintext: addresses("SASL"),
            saslSSL: addresses("SASL_SSL"),
            users: Self.userNames.map { ($0, Self.passwordFile(of: $0, in: directory)) },
            admin: pair("admin"), client: pair("app"))
    }

    /// Writes a password file for each user.
    static func makePasswords(
        _ plan: LocalPlan
    ) throws(CommandError) -> [(name: String, password: String)] {
        try LocalFiles.makeDirectory("\(plan.directory)/users")
        let users = userNames.map { (name: $0, password: SecurityDefaults.secret()) }
        for (name, password) in users {
            try LocalFiles.write(
                password, to: passwordFile(of: name, in: plan.directory), isSecret: true)
        }
        return users
    }

    /// Issues the certificates of the users and the workers.
    static func makeClientCertificates(
        _ plan: LocalPlan, _ authority: CertificateAuthority
    ) throws(CommandError) {
        for name in userNames {
            try authority.issue(
                name, usage: name == "admin" ? .submitter : .client, as: name,
                in: "\(plan.directory)/ca")
        }
        for name in plan.workerNames {
            try authority.issue(name, usage: .client, as: "worker", in: "\(plan.directory)/\(name)")
        }
    }
}

extension LocalPlan {
    /// Denies by default. Nodes are super users through their certificates on the INTERNAL and
    /// CONTROLLER listeners. Clients of PLAINTEXT and SSL are anonymous and have no permissions.
    func securitySettings(tokenSecret: String) -> [Setting] {
        [
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,SSL:SSL,MTLS:SSL,SASL:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,"
                    + "INTERNAL:SSL,CONTROLLER:SSL"
            ),
            ("listener.name.mtls.ssl.client.auth", "required"), SecurityDefaults.mappingRules,
            SecurityDefaults.mechanisms, SecurityDefaults.authorizer,
            ("super.users", "User:admin"), (SecurityDefaults.tokenSecretKey, tokenSecret),
        ]
    }
}
