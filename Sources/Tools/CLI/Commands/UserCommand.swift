internal import CommandIO
internal import MillraceAuth
internal import MillraceClient
internal import MillraceClientCore
internal import Operations

/// `millrace user`: manages the SCRAM credentials that the cluster stores.
enum UserCommand {
    private static let name = Argument("name", "User name; the principal is User:NAME")
    private static let passwordFlags = [
        Flag(
            "password-file", .file, required: true,
            "Read the password from this one-line file"),
        Flag("iterations", .integer(4096...16384), "Set the PBKDF2 iterations (default: 4096)"),
    ]

    static let all: [Command] = [
        Command(
            path: ["user", "create"], summary: "Create a user who logs in with a password",
            details: """
                The user can log in with SCRAM-SHA-256, SCRAM-SHA-512 and PLAIN, and has no
                permissions until you create ACLs.

                  millrace user create app --password-file app.password
                """, arguments: [name], flags: passwordFlags, isClient: true,
            run: { invocation throws(CLIError) in try setPassword(invocation, isNew: true) }),
        Command(
            path: ["user", "set-password"], summary: "Change the password of a user",
            details: """
                Run by a super user, this also revokes the user's delegation tokens. Open
                connections stay logged in until connections.max.reauth.ms passes.
                """,
            arguments: [name], flags: passwordFlags, isClient: true,
            run: { invocation throws(CLIError) in try setPassword(invocation, isNew: false) }),
        Command(
            path: ["user", "delete"], summary: "Delete a user and end its access",
            details: """
                Deletes the user's password and ACLs, revokes the certificates that it has now, and
                closes its connections. Run by a super user, this also revokes its delegation
                tokens. The jobs that it has submitted keep running.
                """, arguments: [name],
            flags: [
                Flag("certificate", "Revoke the certificates of a user without a password or ACLs"),
                Flag("yes", short: "y", "Has no effect; the command does not ask"),
            ],
            isClient: true, run: delete),
        Command(path: ["user", "list"], summary: "List users", isClient: true, run: list),
    ]

    private static func find(_ invocation: Invocation, _ admin: Admin) throws(CLIError)
        -> ScramUser?
    {
        let name = invocation.argument(0) ?? ""
        return try blocking("user \(name)") { () async throws(ClientError) in
            try await admin.listUsers(named: name).first
        }
    }

    private static func check(_ name: String) throws(CLIError) {
        guard !name.isEmpty, !name.hasPrefix("User:"), name != "*" else {
            throw .usage("'\(name)' is not a valid user name; give the name without User:")
        }
    }

    private static func missing(_ name: String) -> CLIError {
        CLIError("user \(name) does not exist; see millrace user list")
    }

    private static func setPassword(_ invocation: Invocation, isNew: Bool) throws(CLIError)
        -> ExitCode
    {
        let name = invocation.argument(0) ?? ""
        try check(name)
        let path = invocation.text("password-file") ?? ""
        let password = try attempt { try ClientFiles.password(at: path) }
        let admin = try invocation.connect()
        let exists = try find(invocation, admin) != nil
        if isNew, exists {
            throw CLIError("user \(name) already exists; use millrace user set-password")
        }
        if !isNew, !exists { throw missing(name) }
        let iterations = Int32(invocation.integer("iterations") ?? 4096)
        try blocking("user \(name)") { () async throws(ClientError) in
            try await admin.setPassword(of: name, password, iterations: iterations)
        }
        if !isNew { try revokeTokens(of: name, admin) }
        invocation.report(
            isNew ? "created user \(name)" : "changed the password of user \(name)",
            json: json(name))
        return .done
    }

    /// A token would otherwise outlast the password with which it was created.
    private static func revokeTokens(of name: String, _ admin: Admin) throws(CLIError) {
        let count = try blocking("tokens of user \(name)") { () async throws(ClientError) in
            try await admin.expireTokens(ownedBy: Principal(user: name))
        }
        if count > 0 { Terminal.note("revoked \(counted(count, "delegation token"))") }
    }

    private static func delete(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let name = invocation.argument(0) ?? ""
        try check(name)
        let cluster = try invocation.operations()
        let hasCertificate = invocation.has("certificate")
        let removal = try perform { () async throws(OperationError) in
            try await cluster.deleteUser(name, hasCertificate: hasCertificate)
        }

        if removal.acls > 0 { Terminal.note("deleted \(counted(removal.acls, "ACL"))") }
        if removal.tokens > 0 {
            Terminal.note("revoked \(counted(removal.tokens, "delegation token"))")
        }
        if removal.hasRevokedCertificates { Terminal.note("revoked the user's certificates") }
        invocation.report("deleted user \(name)", json: json(name))
        return .done
    }

    private static func list(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let cluster = try invocation.operations()
        let list = try perform { () async throws(OperationError) in try await cluster.listUsers() }
        invocation.show(
            Listing(
                columns: [Column("USER"), Column("MECHANISMS")],
                rows: list.users.map { [$0.name, $0.mechanisms.joined(separator: ",")] },
                json: list.json))
        return .done
    }

    private static func json(_ name: String) -> JSONValue {
        .object([("name", .text(name)), ("principal", .text("User:\(name)"))])
    }
}
