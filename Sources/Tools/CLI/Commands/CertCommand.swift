internal import CommandIO
internal import MillraceClient
internal import MillraceNet
internal import Operations
internal import Server

/// `millrace cert`: a development authority, its certificates, and what stands in a certificate.
enum CertCommand {
    static let all: [Command] = [
        Command(
            path: ["cert", "ca"], summary: "Create a development certificate authority (CA)",
            details:
                "Writes ca.crt and ca.key (mode 0600). Never overwrites an existing CA.",
            flags: [
                directory("Write ca.crt and ca.key to this directory"),
                Flag(
                    "name", .text("NAME"),
                    "Set the common name (default: Millrace development CA)"),
                days(3650),
            ], run: makeAuthority),
        Command(
            path: ["cert", "node"], summary: "Issue a certificate for a node",
            details: """
                Writes NAME.crt (full chain) and NAME.key (mode 0600), signed by the CA. Its holder
                is a super user on the ports between nodes, so use cert web for HTTPS.
                """,
            arguments: [Argument("name", "Node name, also used for the file names")],
            flags: serverFlags,
            run: { invocation throws(CLIError) in try issueServer(invocation, usage: .both) }),
        Command(
            path: ["cert", "web"], summary: "Issue an HTTPS certificate for a console or registry",
            details: """
                Writes NAME.crt (full chain) and NAME.key (mode 0600). Unlike a node's certificate,
                it cannot log in to the cluster.
                """,
            arguments: [Argument("name", "Name of the files; the common name is web/NAME")],
            flags: serverFlags,
            run: { invocation throws(CLIError) in try issueServer(invocation, usage: .server) }),
        Command(
            path: ["cert", "client"], summary: "Issue a certificate for a client",
            details: "Writes NAME.crt and NAME.key (mode 0600). The subject is CN=NAME.",
            arguments: [Argument("name", "Client common name, also used for the file names")],
            flags: [
                directory("Read the CA from this directory and write the new files to it"),
                Flag("submits", "Allow the certificate to sign jobs for millrace job submit"),
                days(825), notBefore, passwordFlag,
            ], run: issueClient),
        Command(
            path: ["cert", "show"], summary: "Show the certificates in a file",
            arguments: [Argument("file", "Certificate file: PEM, DER, PKCS#7 or PKCS#12")],
            flags: [
                Flag(
                    "key-password-file", .file,
                    "Decrypt a PKCS#12 store with the password in this file")
            ],
            run: show),
        CertRenewCommand.command,
    ]

    private static let serverFlags = [
        directory("Read the CA from this directory and write the new files to it"),
        Flag(
            "host", .text("NAME|ADDRESS"), repeated: true,
            "Include this host name or IP address (default: localhost, 127.0.0.1, ::1)"),
        days(825), notBefore, passwordFlag,
    ]

    static let passwordFlag = Flag(
        "key-password-file", .file, "Decrypt the CA's key with the password in this file")

    /// Reads the CA of a directory.
    static func authority(
        in directory: String, _ invocation: Invocation
    ) throws(CLIError) -> CertificateAuthority {
        let password = try invocation.password(in: "key-password-file")
        return try attempt { try CertificateAuthority(directory: directory, password: password) }
    }

    private static func directory(_ doc: String) -> Flag {
        Flag("dir", .directory, required: true, doc)
    }

    /// For tests: a certificate that has expired, or is not valid yet.
    private static let notBefore = Flag(
        "not-before", .integer(-36500...36500),
        "Start the validity period N days from now; negative is in the past (default: -1)")

    private static func days(_ standard: Int) -> Flag {
        Flag("days", .integer(1...36500), "Set the validity period in days (default: \(standard))")
    }

    private static func makeAuthority(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let directory = invocation.text("dir") ?? "."
        guard invocation.text("name") != "" else {
            throw .usage("--name must not be empty")
        }
        try attempt { try LocalFiles.makeDirectory(directory) }
        try attempt {
            let authority = try CertificateAuthority(
                commonName: invocation.text("name") ?? "Millrace development CA",
                days: invocation.integer("days") ?? 3650)
            try authority.write(to: directory)
        }
        let certificate = "\(directory)/\(CertificateAuthority.certificateFile)"
        let key = "\(directory)/\(CertificateAuthority.keyFile)"
        invocation.report(
            "Wrote \(certificate) and \(key).",
            json: .object([("ca", .text(certificate)), ("key", .text(key))]))
        return .done
    }

    private static func issueServer(
        _ invocation: Invocation, usage: CertificateAuthority.Usage
    ) throws(CLIError) -> ExitCode {
        let hosts = invocation.all("host")
        if let wrong = hosts.first(where: { !CertificateAuthority.isHost($0) }) {
            throw .usage("--host \"\(wrong)\" is not a valid host name or IP address")
        }
        return try issue(
            invocation, names: hosts.isEmpty ? ["localhost", "127.0.0.1", "::1"] : hosts,
            usage: usage)
    }

    private static func issueClient(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        try issue(invocation, names: [], usage: invocation.has("submits") ? .submitter : .client)
    }

    private static func issue(
        _ invocation: Invocation, names: [String], usage: CertificateAuthority.Usage
    ) throws(CLIError) -> ExitCode {
        let directory = invocation.text("dir") ?? "."
        let name = invocation.argument(0) ?? ""
        guard !name.isEmpty, !name.contains("/"), !name.hasPrefix(".") else {
            throw .usage(
                "invalid name \"\(name)\": it must not be empty, contain / or start with a dot")
        }
        guard "\(name).crt" != CertificateAuthority.certificateFile else {
            throw .usage("\"\(name)\" is reserved for the CA's files; choose another name")
        }
        let authority = try authority(in: directory, invocation)
        try attempt {
            let issued = try authority.issue(
                commonName: usage == .server ? WebCertificate.commonName(name) : name, names: names,
                usage: usage,
                days: invocation.integer("days") ?? 825, from: invocation.integer("not-before"))
            try issued.write(to: directory, name: name)
        }
        let (certificate, key) = ("\(directory)/\(name).crt", "\(directory)/\(name).key")
        invocation.report(
            "Wrote \(certificate) and \(key).",
            json: .object([
                ("certificate", .text(certificate)), ("key", .text(key)),
                ("ca", .text("\(directory)/\(CertificateAuthority.certificateFile)")),
            ]))
        return .done
    }

    private static func show(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let path = invocation.argument(0) ?? ""
        let password = try invocation.password(in: "key-password-file")
        let found = try attempt { try CertificateDescription.read(path: path, password: password) }
        invocation.show(
            Listing(
                columns: [
                    Column("SUBJECT"), Column("ISSUER", wide: true), Column("NAMES"),
                    Column("VALID UNTIL"), Column("CA", wide: true), Column("KEY", wide: true),
                    Column("SERIAL", wide: true),
                ],
                rows: found.map {
                    [
                        $0.subject, $0.issuer,
                        ($0.dnsNames + $0.ipAddresses).joined(separator: ","),
                        $0.validUntil, $0.isAuthority ? "yes" : "no", $0.keyAlgorithm,
                        $0.serialNumber,
                    ]
                }, json: .list(found.map(json))))
        return .done
    }

    private static func json(_ certificate: CertificateDescription) -> JSONValue {
        .object([
            ("subject", .text(certificate.subject)), ("issuer", .text(certificate.issuer)),
            ("dns_names", .list(certificate.dnsNames.map { .text($0) })),
            ("ip_addresses", .list(certificate.ipAddresses.map { .text($0) })),
            ("valid_from", .text(certificate.validFrom)),
            ("valid_until", .text(certificate.validUntil)),
            ("is_ca", .boolean(certificate.isAuthority)),
            ("key_algorithm", .text(certificate.keyAlgorithm)),
            ("serial_number", .text(certificate.serialNumber)),
        ])
    }
}

extension Invocation {
    /// The password in the file that a flag names; nil without the flag.
    func password(in flag: String) throws(CLIError) -> String? {
        guard let path = text(flag) else { return nil }
        do throws(ClientError) { return try ClientFiles.password(at: path) } catch {
            throw .usage("--\(flag): \(error)")
        }
    }
}
