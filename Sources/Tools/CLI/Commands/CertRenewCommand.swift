internal import CommandIO
internal import Glibc
internal import MillraceBase
internal import MillraceNet
internal import Operations

/// `millrace cert renew`: renews every certificate of a `cluster init` directory.
enum CertRenewCommand {
    static let command = Command(
        path: ["cert", "renew"], summary: "Renew all certificates of a cluster directory",
        details: """
            Renews every .crt and .pem file under the directory that its CA issued: nodes,
            workers, the submitter and clients. Each certificate keeps its subject, names, key
            usage and private key. Running nodes and workers reload the files without a restart.
            Exits with 1 if no certificate can be renewed.

            It then connects to the cluster, and signs the jobs of each renewed submitter again.

              millrace cert renew --dir cluster --dry-run
            """,
        flags: [
            Flag(
                "dir", .directory, required: true,
                "Scan this directory from millrace cluster init; the CA is in DIR/ca or DIR"),
            Flag(
                "days", .integer(1...36500),
                "Set the validity period in days (default: that of each certificate)"),
            Flag("new-keys", "Also replace each private key"),
            Flag(
                "old-ca", .file, "Also move the certificates of this former CA to the current one"),
            CertCommand.passwordFlag,
            Flag("no-jobs", "Do not connect to the cluster to sign its jobs again"),
            Flag("dry-run", "Show the renewals without writing any file"),
        ], run: run)

    /// Deeper than any directory that `cluster init` or `local up` creates.
    private static let depthMax = 4

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        var directory = invocation.text("dir") ?? "."
        while directory.count > 1, directory.hasSuffix("/") { directory.removeLast() }
        let authority = try authority(in: directory, invocation)
        let options = CertificateRenewal.Options(
            days: invocation.integer("days"), replacesKeys: invocation.has("new-keys"),
            formerAuthorities: invocation.text("old-ca").map { TrustStore(.file($0)) })
        var renewals: [CertificateRenewal] = []
        var skipped: [String] = []
        let paths = try certificateFiles(in: directory, depth: 0)
        try attempt {
            for path in paths {
                switch try CertificateRenewal.prepare(path, by: authority, options) {
                case .success(let renewal): renewals.append(renewal)
                case .failure(let skip): if !skip.isAuthority { skipped.append(skip.reason) }
                }
            }
        }
        for reason in skipped { Terminal.warning("not renewed: \(reason)") }
        guard !renewals.isEmpty else {
            throw CLIError(
                "\(directory) has no certificate that its CA can renew; after replacing the CA, "
                    + "name the former one with --old-ca")
        }
        let expiry = authority.description
        if renewals.contains(where: { $0.new.notAfter > expiry.notAfter }) {
            Terminal.warning(
                "the CA expires first, at \(expiry.validUntil); replace it before then")
        }
        if !invocation.has("dry-run") {
            try attempt { try CertificateRenewal.write(renewals) }
        }

        var signed: [String] = []
        var subjects: Set<String> = []
        for renewal in renewals where !invocation.has("dry-run") && !invocation.has("no-jobs") {
            let isSubmitter = try attempt { try CodeSignature.isCertified(renewal.path) }
            guard isSubmitter, subjects.insert(renewal.old.subject).inserted else { continue }
            signed += JobSignCommand.signJobs(of: renewal, in: directory, invocation)
        }

        report(renewals, skipped, signed: signed, invocation)
        return .done
    }

    private static func authority(
        in directory: String, _ invocation: Invocation
    ) throws(CLIError) -> CertificateAuthority {
        let key = CertificateAuthority.keyFile
        guard
            let found = ["\(directory)/ca", directory].first(where: {
                access("\($0)/\(key)", F_OK) == 0
            })
        else {
            throw CLIError(
                "cannot find \(directory)/ca/\(key): give the directory that millrace cluster "
                    + "init created")
        }
        let authority = try CertCommand.authority(in: found, invocation)
        guard authority.description.notAfter > time(nil) else {
            throw CLIError(
                "the CA in \(found) expired at \(authority.description.validUntil): create a new "
                    + "one with millrace cert ca, and name this one with --old-ca")
        }
        return authority
    }

    /// Symbolic links are not followed: their targets are renewed where they are.
    private static func certificateFiles(in directory: String, depth: Int) throws(CLIError)
        -> [String]
    {
        guard let names = SystemFiles.names(in: directory) else {
            throw CLIError("cannot read \(directory): \(errorText(errno))")
        }
        var found: [String] = []
        for name in names.sorted() where !name.hasPrefix(".") {
            let path = "\(directory)/\(name)"
            var status = stat()
            guard lstat(path, &status) == 0 else { continue }
            if status.st_mode & S_IFMT == S_IFDIR, depth < depthMax {
                found += try certificateFiles(in: path, depth: depth + 1)
            } else if status.st_mode & S_IFMT == S_IFREG,
                [".crt", ".pem", ".p12"].contains(where: name.hasSuffix)
            {
                found.append(path)
            }
        }
        return found
    }

    private static func report(
        _ renewals: [CertificateRenewal], _ skipped: [String], signed: [String],
        _ invocation: Invocation
    ) {
        let certificates: [JSONValue] = renewals.map {
            .object([
                ("file", .text($0.path)), ("new_key", JSONValue($0.keyPath)),
                ("subject", .text($0.new.subject)),
                ("previously_valid_until", .text($0.old.validUntil)),
                ("valid_until", .text($0.new.validUntil)),
            ])
        }
        invocation.show(
            Listing(
                columns: [
                    Column("FILE"), Column("SUBJECT"), Column("NAMES", wide: true),
                    Column("WAS VALID UNTIL"), Column("VALID UNTIL"),
                ],
                rows: renewals.map {
                    [
                        $0.path, $0.new.subject,
                        ($0.new.dnsNames + $0.new.ipAddresses).joined(separator: ","),
                        $0.old.validUntil, $0.new.validUntil,
                    ]
                },
                json: .object([
                    ("dry_run", .boolean(invocation.has("dry-run"))),
                    ("certificates", .list(certificates)),
                    ("skipped", .list(skipped.map { .text($0) })),
                    ("signed_jobs", .list(signed.map { .text($0) })),
                ])))
        guard invocation.output != .json else { return }
        guard !invocation.has("dry-run") else {
            return Terminal.note("Dry run: no file was changed.")
        }
        if !signed.isEmpty {
            Terminal.note("Signed these jobs again: \(signed.joined(separator: ", ")).")
        }
        Terminal.note(
            """
            Install the new files with millrace cluster deploy. Nodes load them without a restart.
            """)
    }
}
