internal import CommandIO
internal import Deployment
internal import Glibc
internal import MillraceClient
internal import MillraceNet
internal import Operations
internal import Workers

/// `millrace job sign`, and the same step of `millrace cert renew`.
enum JobSignCommand {
    static let command = Command(
        path: ["job", "sign"], summary: "Sign jobs again with a newer certificate",
        details: """
            Replaces the signatures with those of --cert and --key. The jobs keep running. Only a
            job with a signature from the CA is signed, also if that has expired.

            millrace cert renew does this by itself, unless it cannot reach the cluster or has
            --old-ca. After a change of the CA, first install the new one on the workers.
            """,
        arguments: [Argument("name", variadic: true, "Job names")],
        flags: [Flag("old-ca", .file, "Also accept the signatures of this former CA")],
        isClient: true, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        for name in invocation.arguments {
            let job = try JobView.job(invocation.with(arguments: [name]))
            switch job.record {
            case .success(let record): try sign(record, invocation)
            case .failure(let error): throw CLIError("cannot sign job \(name): \(error)")
            }
        }

        invocation.report(
            "Signed \(invocation.arguments.joined(separator: ", ")).",
            json: .object([("signed_jobs", .list(invocation.arguments.map { .text($0) }))]))
        return .done
    }

    private static func sign(_ record: JobRecord, _ invocation: Invocation) throws(CLIError) {
        let pool = try JobPoolCommand.pool(invocation)
        let former = invocation.text("old-ca")

        let refusal = try blocking { () async throws(ClientError) in
            try await pool.signAgain(record, formerAuthority: former)
        }
        if let refusal { throw CLIError("cannot sign job \(record.name): \(refusal)") }
    }

    /// Signs the jobs of a renewed certificate again, and warns of each that it cannot sign.
    /// - Returns: The names of the signed jobs.
    static func signJobs(of renewal: CertificateRenewal, in directory: String, _ renew: Invocation)
        -> [String]
    {
        var signed: [String] = []
        do throws(CLIError) {
            let client = try connection(to: directory, as: renewal, renew)
            for job in try JobView.jobs(client) {
                guard case .success(let record) = job.record, record.signer == renewal.old.subject
                else { continue }

                do throws(CLIError) {
                    try sign(record, client)
                    signed.append(record.name)
                } catch { Terminal.warning(error.message) }
            }
        } catch {
            Terminal.warning(
                "the jobs of \(renewal.old.subject) keep their old signatures: \(error.message); "
                    + "run millrace job sign with \(renewal.path) before they expire")
        }
        return signed
    }

    private static func connection(
        to directory: String, as renewal: CertificateRenewal, _ renew: Invocation
    ) throws(CLIError) -> Invocation {
        guard !renew.has("old-ca") else { throw CLIError("the workers need the new CA first") }

        let sibling = renewal.path.dropLast(".crt".count) + ".key"
        let key = access(String(sibling), F_OK) == 0 ? String(sibling) : renewal.path
        var flags = try ClusterTarget.connectionFlags(of: directory)
        flags["cert"] = [renewal.path]
        flags["key"] = [key]
        flags["timeout"] = ["5s"]
        return Invocation(command: command, values: flags, arguments: [])
    }
}
