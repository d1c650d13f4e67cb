/// The server's side of PLAIN (RFC 4616).
///
/// A listed user has the listed password. Any other user has the password of a SCRAM credential.
/// A wrong password costs one key derivation per SCRAM hash, whether or not the user exists.
enum PlainServer {
    static func check(
        _ message: [UInt8], _ settings: SASLServerSettings, _ store: some CredentialStore
    ) throws(SASLFailure) -> SASLStep {
        let (authorizationID, name, password) = try parse(message)
        let user = String(decoding: name, as: UTF8.self)
        let accepted: SASLOutcome =
            authorizationID.isEmpty || authorizationID == name
            ? .success(SASLIdentity(principal: Principal(user: user)), response: [])
            : .failure(.foreignAuthorizationID(user: user))
        let listed = settings.plainUsers[name]
        if let listed, Crypto.equal(listed, ScramHash.sha256.digest(password)) {
            return .done(accepted)
        }
        let usesScram = listed == nil && user.utf8.elementsEqual(name)
        let credentials = ScramHash.allCases.map { hash in
            let stored = usesScram ? store.scramCredential(user: user, hash: hash) : nil
            return (hash, stored ?? settings.decoy(for: user, hash: hash))
        }
        let isKnown = listed != nil || credentials.contains { !$1.storedKey.isEmpty }
        let failure = SASLFailure(
            user: user, message: "Authentication failed: Invalid username or password",
            cause: isKnown ? "wrong password" : "unknown user")
        return .verify(
            PasswordCheck {
                let matches = credentials.contains { hash, credential in
                    let salted = hash.saltedPassword(
                        password, salt: credential.salt, iterations: credential.iterations)
                    return Crypto.equal(hash.digest(hash.clientKey(salted)), credential.storedKey)
                }
                return matches ? accepted : .failure(failure)
            })
    }

    private static func parse(
        _ message: [UInt8]
    ) throws(SASLFailure) -> (authorizationID: [UInt8], name: [UInt8], password: [UInt8]) {
        let parts = message.split(separator: 0, maxSplits: 3, omittingEmptySubsequences: false)
        guard parts.count == 3 else {
            throw SASLFailure(
                user: "",
                message: "Invalid SASL/PLAIN response: expected 3 tokens, got \(parts.count)",
                cause: "the PLAIN message is malformed")
        }
        guard !parts[1].isEmpty else {
            throw SASLFailure(
                user: "", message: "Authentication failed: username not specified",
                cause: "the user name is empty")
        }
        guard !parts[2].isEmpty else {
            throw SASLFailure(
                user: String(decoding: parts[1], as: UTF8.self),
                message: "Authentication failed: password not specified",
                cause: "the password is empty")
        }
        return (Array(parts[0]), Array(parts[1]), Array(parts[2]))
    }
}
