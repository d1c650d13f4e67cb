import MillraceAuth
import MillraceBase

/// A server with the listed user `listed`, the SCRAM user `user` and the delegation token `t1`.
struct LoginFixture: CredentialStore {
    var users: [String: [ScramHash: ScramCredential]] = [:]
    var token: DelegationToken? = DelegationToken(
        id: "t1", owner: Principal(user: "owner"), requester: Principal(user: "worker"),
        renewers: [], issuedAt: 0, expiresAt: 2000, maxExpiry: 5000)
    var settings = SASLServerSettings(plainUsers: [("listed", "pw")], tokenSecretKey: "key")
    var now: Int64 = 1000

    static let tokenPassword = Base64.encode(DelegationToken.hmac(id: "t1", secretKey: "key"))

    init() { add("user", "pencil") }

    mutating func add(_ user: String, _ password: String, hashes: [ScramHash] = ScramHash.allCases)
    {
        for hash in hashes {
            users[user, default: [:]][hash] = ScramCredential(password: password, hash: hash)
        }
    }

    func scramCredential(user: String, hash: ScramHash) -> ScramCredential? { users[user]?[hash] }
    func delegationToken(id: String) -> DelegationToken? { token?.id == id ? token : nil }

    func step(_ server: inout SASLServer, _ message: [UInt8]) -> SASLStep {
        server.step(message, settings: settings, store: self, now: now)
    }

    /// Runs a login, including the client's check of the server's last message.
    /// - Parameter alter: changes the client's messages, which it receives with their index.
    func login(
        _ mechanism: SASLMechanism, _ user: String, _ secret: String, isToken: Bool = false,
        keys: ScramKeyCache = ScramKeyCache(), alter: (Int, [UInt8]) -> [UInt8] = { $1 }
    ) throws -> SASLOutcome? {
        let login = SASLLogin(mechanism: mechanism, user: user, secret: secret, isToken: isToken)
        var client = SASLClient(login, keys: keys, nonce: Array("abc".utf8))
        var server = SASLServer(mechanism: mechanism)
        var next: [UInt8]? = client.start()
        for index in 0..<2 {
            guard let message = next else { break }
            let step = step(&server, alter(index, message))
            if case .success(_, let response) = step.outcome, try client.step(response) != nil {
                return nil
            }
            guard case .challenge(let challenge) = step else { return step.outcome }
            next = try client.step(challenge)
        }
        return nil
    }
}

extension SASLStep {
    var outcome: SASLOutcome? {
        switch self {
        case .challenge: nil
        case .done(let outcome): outcome
        case .verify(let check): check.run()
        }
    }
}

extension SASLOutcome {
    var identity: SASLIdentity? {
        if case .success(let identity, _) = self { identity } else { nil }
    }
    var failure: SASLFailure? { if case .failure(let failure) = self { failure } else { nil } }
}

extension String {
    var bytes: [UInt8] { Array(utf8) }
}

extension [UInt8] {
    var text: String { String(decoding: self, as: UTF8.self) }
}
