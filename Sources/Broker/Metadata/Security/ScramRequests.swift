internal import MillraceAuth
internal import MillraceBase
package import MillraceProtocol

extension AlterUserScramCredentialsRequest: AdminRequest {
    package func refused(with code: ErrorCode) -> AlterUserScramCredentialsResponse {
        response { _ in Refusal(code) }
    }

    /// One result for each distinct user.
    private func response(_ outcome: (ExactName) -> Refusal) -> AlterUserScramCredentialsResponse {
        var response = AlterUserScramCredentialsResponse()
        var seen: Set<ExactName> = []
        for name in deletions.map(\.name) + upsertions.map(\.name)
        where seen.insert(ExactName(name)).inserted {
            response.results.append(.refused(outcome(ExactName(name))) { $0.user = name })
        }
        return response
    }

    package func decide(
        in context: AdminContext, using random: inout some RandomNumberGenerator
    ) -> (records: [MetadataRecord], response: AlterUserScramCredentialsResponse) {
        if let refusal = Refusal.ifTooMany(deletions.count + upsertions.count, "credentials") {
            return ([], response { _ in refusal })
        }
        var changes: [ExactName: Result<SecurityRecord, Refusal>] = [:]
        func note(_ user: String, _ change: () throws(Refusal) -> SecurityRecord) {
            let repeated = Refusal(
                .duplicateResource, "A user credential cannot be altered twice in the same request")
            let name = ExactName(user)
            changes[name] = changes[name] == nil ? Result(catching: change) : .failure(repeated)
        }
        for deletion in deletions {
            note(deletion.name) { () throws(Refusal) in try deletion.record(in: context.image) }
        }
        for upsertion in upsertions { note(upsertion.name, upsertion.record) }
        var records: [MetadataRecord] = []
        let response = response { user in
            if case .failure(let refusal) = changes[user] { return refusal }
            if case .success(let record) = changes[user] { records.append(.security(record)) }
            return Refusal(.none)
        }
        return (records, response)
    }
}

extension AlterUserScramCredentialsRequest.Deletion {
    fileprivate func record(in image: ClusterImage) throws(Refusal) -> SecurityRecord {
        let hash = try validatedHash(mechanism, user: name)
        guard image.scramCredential(of: name, hash) != nil else {
            throw Refusal(
                .resourceNotFound, "Attempt to delete a user credential that does not exist")
        }
        return .credential(user: name, hash, nil)
    }
}

extension AlterUserScramCredentialsRequest.Upsertion {
    fileprivate func record() throws(Refusal) -> SecurityRecord {
        let hash = try validatedHash(mechanism, user: name)
        guard ScramCredential.iterationRange.contains(iterations) else {
            let isLow = iterations < ScramCredential.iterationRange.lowerBound
            throw Refusal(.unacceptableCredential, "Too \(isLow ? "few" : "many") iterations")
        }
        guard salt.count <= ScramCredential.saltLengthMax else {
            throw Refusal(
                .unacceptableCredential,
                "The salt has \(salt.count) bytes; the limit is \(ScramCredential.saltLengthMax)")
        }
        let credential = ScramCredential(
            saltedPassword: saltedPassword, hash: hash, salt: salt, iterations: iterations)
        return .credential(user: name, hash, credential)
    }
}

extension ScramCredential {
    /// The server sends the salt to clients that have not logged in yet.
    static let saltLengthMax = 1024
}

private func validatedHash(_ mechanism: Int8, user: String) throws(Refusal) -> ScramHash {
    guard !user.isEmpty else {
        throw Refusal(.unacceptableCredential, "Username must not be empty")
    }
    guard let hash = ScramHash(rawValue: mechanism) else {
        throw Refusal(.unsupportedSaslMechanism, "Unknown SCRAM mechanism")
    }
    return hash
}

extension DescribeUserScramCredentialsRequest {
    package typealias Response = DescribeUserScramCredentialsResponse

    package func refused(with code: ErrorCode) -> Response {
        var response = Response()
        response.errorCode = code.rawValue
        response.errorMessage = Refusal(code).text
        response.results = (users ?? []).map { Self.result($0.name, Refusal(code)) }
        return response
    }

    private static func result(_ user: String, _ refusal: Refusal) -> Response.Result {
        .refused(refusal) { $0.user = user }
    }

    /// A null or empty list of users selects all.
    package func response(from image: ClusterImage) -> Response {
        var names = (users ?? []).map { ExactName($0.name) }
        if names.isEmpty { names = Array(image.credentials.keys) }
        let counts = Dictionary(names.map { ($0, 1) }, uniquingKeysWith: +)
        var response = Response()
        response.results = counts.keys.sorted().map { name in
            let shown = name.text.prefix(200)
            guard counts[name] == 1 else {
                let text =
                    "Cannot describe SCRAM credentials for the same user twice in a single "
                    + "request: \(shown)"
                return Self.result(name.text, Refusal(.duplicateResource, text))
            }
            guard let credentials = image.credentials[name] else {
                let text = "Attempt to describe a user credential that does not exist: \(shown)"
                return Self.result(name.text, Refusal(.resourceNotFound, text))
            }
            var result = Response.Result()
            result.user = name.text
            result.credentialInfos = ScramHash.allCases.compactMap { hash in
                guard let credential = credentials[hash] else { return nil }
                var info = Response.Result.CredentialInfo()
                info.mechanism = hash.rawValue
                info.iterations = credential.iterations
                return info
            }
            return result
        }
        return response
    }
}
