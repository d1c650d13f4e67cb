internal import MillraceAuth
internal import MillraceBase

/// The active controller's index of delegation tokens. Requests name a token by its HMAC, which
/// the metadata does not hold.
struct TokenIndex: Sendable {
    private let secretKey: String?
    /// Keyed by a digest of the HMAC, so the time of a lookup reveals nothing about the HMAC.
    private var ids: [[UInt8]: String] = [:]
    private var requesters: [ExactName: Principal] = [:]
    private var counts: [Principal: Int] = [:]

    init(secretKey: String? = nil, image: ClusterImage = ClusterImage()) {
        self.secretKey = secretKey
        for (_, token) in image.tokens { apply(.token(token)) }
    }

    func id(forHMAC hmac: [UInt8]) -> String? { ids[ScramHash.sha256.digest(hmac)] }

    func count(requestedBy principal: Principal) -> Int { counts[principal] ?? 0 }

    mutating func apply(_ record: SecurityRecord) {
        guard let secretKey else { return }
        func key(_ id: String) -> [UInt8] {
            ScramHash.sha256.digest(DelegationToken.hmac(id: id, secretKey: secretKey))
        }
        switch record {
        case .token(let token) where requesters[ExactName(token.id)] == nil:
            ids[key(token.id)] = token.id
            requesters[ExactName(token.id)] = token.requester
            counts[token.requester, default: 0] += 1
        case .removeToken(let id):
            guard let requester = requesters.removeValue(forKey: ExactName(id)) else { return }
            ids[key(id)] = nil
            let remaining = count(requestedBy: requester) - 1
            counts[requester] = remaining > 0 ? remaining : nil
        default: break
        }
    }
}
