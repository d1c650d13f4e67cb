/// A delegation token (KIP-48). Its password is an HMAC of the id, which is never stored.
package struct DelegationToken: Equatable, Sendable {
    package var id: String
    package var owner: Principal
    package var requester: Principal
    package var renewers: [Principal]
    /// Times are milliseconds since 1970.
    package var issuedAt: Int64
    package var expiresAt: Int64
    /// The limit for renewals.
    package var maxExpiry: Int64

    package init(
        id: String, owner: Principal, requester: Principal, renewers: [Principal],
        issuedAt: Int64, expiresAt: Int64, maxExpiry: Int64
    ) {
        (self.id, self.owner, self.requester, self.renewers) = (id, owner, requester, renewers)
        (self.issuedAt, self.expiresAt, self.maxExpiry) = (issuedAt, expiresAt, maxExpiry)
    }
}
