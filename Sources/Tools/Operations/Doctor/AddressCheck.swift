internal import MillraceClient
internal import MillraceNet
internal import MillraceAuth

/// Checks one address at a time: name resolution, connection, TLS and login.
struct AddressCheck {
    private static let expiryWarningSeconds: Int64 = 30 * 86400

    private let settings: ClientSettings
    private let log: DoctorLog
    private let tls: TLSContextHolder?
    private var warnedSerialNumbers: Set<String> = []

    /// - Throws: if the client's own certificate, key or CA file is unusable.
    init(_ settings: ClientSettings, _ log: DoctorLog) async throws(DoctorFailure) {
        self.settings = settings
        self.log = log
        guard let wanted = settings.tls else {
            tls = nil
            return
        }
        let loaded = await log.budget.run {
            Result { () throws(NetError) in try TLSContextHolder(wanted, role: .client) }
        }
        switch loaded {
        case nil:
            throw DoctorFailure(
                .tls, "timed out reading the TLS files", fix: "raise --timeout", .unreachable)
        case .success(let context): tls = context
        case .failure(let error):
            throw DoctorFailure(
                .tls, "\(error)",
                fix: "correct the files of --ca, --cert and --key, or the ssl.* settings", .invalid)
        }
        warnAboutExpiry(of: tls?.current.certificate.map { [$0] } ?? [], owner: "this client")
    }

    /// Returns the cluster as the node at this address describes it.
    /// - Parameter isQuiet: omits the findings of passed checks.
    mutating func run(
        _ address: BrokerAddress, isQuiet: Bool = false
    ) async throws(DoctorFailure) -> DescribeClusterResponse {
        let log = log
        func pass(_ check: DoctorCheck, _ message: String) {
            if !isQuiet { log.add(check, .ok, message) }
        }
        if IPAddress(address.host) == nil {
            let found = try await resolve(address).map { "\($0.ip)" }
            pass(.dns, "\(address.host) resolves to \(found.joined(separator: ", "))")
        }
        let outcome = await ListenerProbe.run(address, tls: tls, within: log.step)
        guard let servesClients = outcome.servesClients else {
            throw await ListenerDiagnosis(
                address: address, tls: settings.tls,
                clientSubject: tls?.current.certificate?.subject, hasLogin: settings.sasl != nil,
                budget: log.step
            ).explain(outcome)
        }
        guard servesClients else {
            throw DoctorFailure(
                .connection, "\(address) is a controller listener, which does not serve clients",
                fix: "use the port of a broker's client listener")
        }
        pass(.connection, "\(address) is a Kafka listener\(tls == nil ? " without TLS" : "")")
        if let leaf = outcome.chain.first, let version = outcome.tlsVersion {
            pass(
                .tls,
                "\(address) uses \(version); \(leaf.subject) is trusted and valid until "
                    + leaf.validUntil)
            warnAboutExpiry(of: outcome.chain, owner: "\(address)")
        }
        let cluster = try await logIn(address)
        if let sasl = settings.sasl { pass(.login, "\(address) accepts \(sasl)") }
        return cluster
    }

    private func resolve(_ address: BrokerAddress) async throws(DoctorFailure) -> [SocketAddress] {
        let lookup = PendingResult<Result<[SocketAddress], NetError>>()
        do throws(NetError) {
            try WorkerThread.detached(name: "resolver") {
                lookup.finish(
                    Result { () throws(NetError) in
                        try Resolver.resolve(host: address.host, port: address.port)
                    })
            }
            guard let result = await log.budget.wait(for: lookup) else {
                throw .unresolved(address.host, "the name server did not respond in time")
            }
            return try result.get()
        } catch {
            throw DoctorFailure(
                .dns, "\(error)",
                fix: "check the spelling of the name, or add it to DNS or /etc/hosts", .unreachable)
        }
    }

    private mutating func warnAboutExpiry(of chain: [CertificateDescription], owner: String) {
        let limit = SystemClock.milliseconds() / 1000 + Self.expiryWarningSeconds
        for certificate in chain where certificate.notAfter < limit {
            guard warnedSerialNumbers.insert(certificate.serialNumber).inserted else { continue }
            log.add(
                .tls, .warning,
                "the certificate \(certificate.subject) of \(owner) expires at "
                    + certificate.validUntil, fix: "renew it (millrace cert renew)")
        }
    }

    private func logIn(_ address: BrokerAddress) async throws(DoctorFailure)
        -> DescribeClusterResponse
    {
        var single = settings
        single.bootstrap = [address]
        // A new client knows no other broker, so its first request goes to this address.
        let result = await log.budget.attempt { [single] () async throws(ClientError) in
            let admin = try await Admin.open(single)
            let result = await TimeBudget.result { () async throws(ClientError) in
                try await admin.describeCluster()
            }
            await admin.close()
            return try result.get()
        }
        switch result {
        case .success(let cluster): return cluster
        case .failure(.unreachable(let cause)) where cause.contains(ClientError.closedDuringLogin):
            throw DoctorFailure(
                .login, cause, fix: "read the cause in the node's log, and correct it", .unreachable
            )
        case .failure(let error):
            guard case .refused(let code, let message) = error, let fix = loginFix(code) else {
                throw DoctorFailure(.cluster, "describe the cluster through \(address)", error)
            }
            throw DoctorFailure(.login, message, fix: fix, .denied)
        }
    }

    private func loginFix(_ code: ErrorCode) -> String? {
        switch (code, settings.sasl?.mechanism) {
        case (.unsupportedSaslMechanism, _):
            "pass --sasl-mechanism with a mechanism that the listener enables"
        case (.illegalSaslState, nil):
            "pass --sasl-user NAME and --sasl-password-file FILE, or --sasl-token-file FILE"
        case (.illegalSaslState, _):
            "\(ListenerDiagnosis.useLoginPort), or remove the --sasl-* flags and sasl.* settings"
        case (.saslAuthenticationFailed, .oauthBearer):
            "fetch a new token and check its audience and issuer; the broker's audit.login log "
                + "line has the cause"
        case (.saslAuthenticationFailed, _):
            "check the user name and the password, and that the user exists for this mechanism "
                + "(millrace user list)"
        default: nil
        }
    }
}
