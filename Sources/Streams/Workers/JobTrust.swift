internal import MillraceBase
internal import MillraceNet

/// Whose jobs a worker runs.
struct JobTrust {
    private let allowsUnsigned: Bool
    private let authority: TrustStore?

    init(_ settings: WorkerSettings) {
        (allowsUnsigned, authority) = (settings.allowsUnsigned, settings.trustStore)
    }

    /// Requires a signature from this CA.
    init(authority: TrustStore) { (allowsUnsigned, self.authority) = (false, authority) }

    /// - Throws: why the job does not run here.
    func check(_ record: JobRecord, acceptsExpired: Bool = false) throws(PoolError) {
        guard !allowsUnsigned else { return }
        guard let authority else {
            throw PoolError("cannot verify job signatures: set millrace.ssl.ca.file on the worker")
        }
        guard let certificate = record.certificate, let text = record.signature else {
            throw PoolError(
                "the job is not signed: submit it with the --cert and --key of a submitter "
                    + "certificate (millrace cert client NAME --submits)")
        }
        guard let signature = [UInt8](hexText: text) else {
            throw PoolError("the job signature is malformed: submit the job again")
        }
        do throws(NetError) {
            _ = try CodeSignature(certificates: Array(certificate.utf8), signature: signature)
                .check(
                    record.statement, authority: authority.source, password: authority.password,
                    acceptsExpired: acceptsExpired)
        } catch { throw PoolError("job signature verification failed: \(error)") }
    }
}
