package import MillraceAuth
internal import MillraceBase
package import MillraceProtocol

/// The controller's `delegation.token.*` settings.
package struct TokenSettings: Sendable {
    /// The limit for tokens that one principal requested and that are not removed yet.
    package static let perRequesterMax = 10_000
    package static let renewersMax = 100
    /// The limit for the names of a token's owner and renewers together, in bytes.
    package static let nameBytesMax = 8192

    /// Nil disables delegation tokens.
    package var secretKey: String?
    /// They may renew and expire every token.
    package var superUsers: Set<Principal> = []
    package var lifetimeMax: Duration = .seconds(7 * 86_400)
    package var renewalPeriod: Duration = .seconds(86_400)
    package var expiryCheckInterval: Duration = .seconds(3600)
}

extension Caller {
    /// Token requests require a SASL login or a client certificate, and not a token.
    package var mayUseTokenRequests: Bool { !usesToken && principal != .anonymous }
}

extension DelegationToken {
    /// Whether a principal may describe, renew and expire this token without an ACL.
    fileprivate func isManaged(by caller: Caller) -> Bool {
        caller.principals.contains { $0 == owner || $0 == requester || renewers.contains($0) }
    }

    func hasExpired(at now: Moment) -> Bool { min(expiresAt, maxExpiry) < now.timestamp.rawValue }
}

extension AdminContext {
    /// The current time plus a period, saturating.
    fileprivate func time(after milliseconds: Int64) -> Int64 {
        let (sum, overflow) = now.timestamp.rawValue.addingReportingOverflow(milliseconds)
        return overflow ? .max : sum
    }

    /// The current time plus the requested period, or plus the limit if that is shorter. A period
    /// that is not positive selects the limit.
    fileprivate func time(after requested: Int64, limit: Duration) -> Int64 {
        let limit = limit.nanosecondsClamped / 1_000_000
        return time(after: requested > 0 ? min(requested, limit) : limit)
    }

    fileprivate func secretKey() throws(Refusal) -> String {
        guard caller.mayUseTokenRequests else { throw Refusal(.delegationTokenRequestNotAllowed) }
        guard let key = settings.tokens.secretKey else {
            throw Refusal(.delegationTokenAuthDisabled)
        }
        return key
    }

    /// The token that the caller wants to renew or expire.
    fileprivate func managedToken(hmac: [UInt8]) throws(Refusal) -> DelegationToken {
        _ = try secretKey()
        guard let token = tokenIndex.id(forHMAC: hmac).flatMap(image.token) else {
            throw Refusal(.delegationTokenNotFound)
        }
        let isSuperUser = !settings.tokens.superUsers.isDisjoint(with: caller.principals)
        guard token.isManaged(by: caller) || isSuperUser else {
            throw Refusal(.delegationTokenOwnerMismatch)
        }
        return token
    }
}

extension CreateDelegationTokenRequest: AdminRequest {
    /// The owner that the request names (KIP-373). Nil selects the caller.
    package var owner: Principal? {
        guard let name = ownerPrincipalName, !name.isEmpty else { return nil }
        return Principal(type: ownerPrincipalType ?? "", name: name)
    }

    package func refused(with code: ErrorCode) -> CreateDelegationTokenResponse {
        var response = CreateDelegationTokenResponse()
        response.errorCode = code.rawValue
        response.issueTimestampMs = -1
        response.expiryTimestampMs = -1
        response.maxTimestampMs = -1
        return response
    }

    package func decide(
        in context: AdminContext, using random: inout some RandomNumberGenerator
    ) -> (records: [MetadataRecord], response: CreateDelegationTokenResponse) {
        do throws(Refusal) {
            let key = try context.secretKey()
            let token = try token(id: Uuid.random(using: &random).description, in: context)
            var response = CreateDelegationTokenResponse()
            response.principalType = token.owner.type
            response.principalName = token.owner.name
            response.tokenRequesterPrincipalType = token.requester.type
            response.tokenRequesterPrincipalName = token.requester.name
            response.issueTimestampMs = token.issuedAt
            response.maxTimestampMs = token.maxExpiry
            response.expiryTimestampMs = token.expiresAt
            response.tokenId = token.id
            response.hmac = DelegationToken.hmac(id: token.id, secretKey: key)
            return ([.security(.token(token))], response)
        } catch {
            return ([], refused(with: error.code))
        }
    }

    private func token(id: String, in context: AdminContext) throws(Refusal) -> DelegationToken {
        let requester = context.caller.principal
        let settings = context.settings.tokens
        let renewers = renewers.map { Principal(type: $0.principalType, name: $0.principalName) }
        let named = [owner ?? requester] + renewers
        guard named.allSatisfy({ $0.type == "User" }) else { throw Refusal(.invalidPrincipalType) }
        guard renewers.count <= TokenSettings.renewersMax,
            named.reduce(0, { $0 + $1.name.utf8.count }) <= TokenSettings.nameBytesMax,
            context.tokenIndex.count(requestedBy: requester) < TokenSettings.perRequesterMax
        else { throw Refusal(.policyViolation) }
        let maxExpiry = context.time(after: maxLifetimeMs, limit: settings.lifetimeMax)
        return DelegationToken(
            id: id, owner: owner ?? requester, requester: requester, renewers: renewers,
            issuedAt: context.now.timestamp.rawValue,
            expiresAt: min(maxExpiry, context.time(after: 0, limit: settings.renewalPeriod)),
            maxExpiry: maxExpiry)
    }
}

extension CreateDelegationTokenResponse {
    /// Removes the requester for versions before 3, which cannot encode it.
    package func limited(to version: Int16) -> Self {
        guard version < 3 else { return self }
        var response = self
        response.tokenRequesterPrincipalType = ""
        response.tokenRequesterPrincipalName = ""
        return response
    }
}

extension RenewDelegationTokenRequest: AdminRequest {
    package func refused(with code: ErrorCode) -> RenewDelegationTokenResponse {
        var response = RenewDelegationTokenResponse()
        response.errorCode = code.rawValue
        response.expiryTimestampMs = -1
        return response
    }

    package func decide(
        in context: AdminContext, using random: inout some RandomNumberGenerator
    ) -> (records: [MetadataRecord], response: RenewDelegationTokenResponse) {
        do throws(Refusal) {
            var token = try context.managedToken(hmac: hmac)
            guard !token.hasExpired(at: context.now) else { throw Refusal(.delegationTokenExpired) }
            let period = context.settings.tokens.renewalPeriod
            token.expiresAt = min(
                token.maxExpiry, context.time(after: renewPeriodMs, limit: period))
            var response = RenewDelegationTokenResponse()
            response.expiryTimestampMs = token.expiresAt
            return ([.security(.token(token))], response)
        } catch {
            return ([], refused(with: error.code))
        }
    }
}

extension ExpireDelegationTokenRequest: AdminRequest {
    package func refused(with code: ErrorCode) -> ExpireDelegationTokenResponse {
        var response = ExpireDelegationTokenResponse()
        response.errorCode = code.rawValue
        response.expiryTimestampMs = -1
        return response
    }

    /// A negative period removes the token at once.
    package func decide(
        in context: AdminContext, using random: inout some RandomNumberGenerator
    ) -> (records: [MetadataRecord], response: ExpireDelegationTokenResponse) {
        do throws(Refusal) {
            var token = try context.managedToken(hmac: hmac)
            var response = ExpireDelegationTokenResponse()
            guard expiryTimePeriodMs >= 0 else {
                response.expiryTimestampMs = context.now.timestamp.rawValue
                return ([.security(.removeToken(id: token.id))], response)
            }
            guard !token.hasExpired(at: context.now) else { throw Refusal(.delegationTokenExpired) }
            token.expiresAt = min(token.maxExpiry, context.time(after: expiryTimePeriodMs))
            response.expiryTimestampMs = token.expiresAt
            return ([.security(.token(token))], response)
        } catch {
            return ([], refused(with: error.code))
        }
    }
}

extension DescribeDelegationTokenRequest {
    package typealias Response = DescribeDelegationTokenResponse

    package func refused(with code: ErrorCode) -> Response {
        Response.with { $0.errorCode = code.rawValue }
    }

    /// Lists the tokens that the caller manages or may describe, with their HMACs.
    package func response(
        from image: ClusterImage, for caller: Caller, authorizer: Authorizer, secretKey: String?,
        version: Int16
    ) -> Response {
        guard caller.mayUseTokenRequests else {
            return refused(with: .delegationTokenRequestNotAllowed)
        }
        guard let secretKey else { return refused(with: .delegationTokenAuthDisabled) }
        let wanted = owners.map { owners in
            Set(owners.map { Principal(type: $0.principalType, name: $0.principalName) })
        }
        var response = Response()
        for (_, token) in image.tokens {
            if let wanted, wanted.isDisjoint(with: [token.owner, token.requester] + token.renewers)
            {
                continue
            }
            guard
                token.isManaged(by: caller)
                    || authorizer.allows(
                        caller, .describe, on: Resource(.delegationToken, token.id))
                    || authorizer.allows(
                        caller, .describeTokens, on: Resource(.user, token.owner.description))
            else { continue }
            response.tokens.append(Response.Token(token, secretKey: secretKey, version: version))
        }
        return response
    }
}

extension DescribeDelegationTokenResponse.Token {
    fileprivate init(_ token: DelegationToken, secretKey: String, version: Int16) {
        self.init()
        principalType = token.owner.type
        principalName = token.owner.name
        if version >= 3 {
            tokenRequesterPrincipalType = token.requester.type
            tokenRequesterPrincipalName = token.requester.name
        }
        issueTimestamp = token.issuedAt
        expiryTimestamp = token.expiresAt
        maxTimestamp = token.maxExpiry
        tokenId = token.id
        hmac = DelegationToken.hmac(id: token.id, secretKey: secretKey)
        renewers = token.renewers.map { principal in
            var renewer = Renewer()
            renewer.principalType = principal.type
            renewer.principalName = principal.name
            return renewer
        }
    }
}
