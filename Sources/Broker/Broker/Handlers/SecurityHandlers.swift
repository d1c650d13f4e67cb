internal import Metadata
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

// Shards describe ACLs, users, quotas and tokens from their own metadata. The controller decides
// the changes: see `SecurityAPIs.swift`.
extension Handler {
    static let describeAcls = Handler.answering(
        .describeAcls, 1...3,
        access: .whole(.describe, on: { _ in .cluster }) { request, code, _ in
            request.refused(with: code)
        },
        validate: { request throws(CodecError) in
            if request.hasUnknownValue { throw .unknownEnumValue }
        },
        { (request: DescribeAclsRequest, context, shard) in
            let response = request.response(from: shard.access.authorizer)
            shard.note(context.token, [response.errorCode])
            return response
        })

    static let describeUserScramCredentials = Handler.answering(
        .describeUserScramCredentials, 0...0,
        access: .whole(.describe, on: { _ in .cluster }) { request, code, _ in
            request.refused(with: code)
        }
    ) { (request: DescribeUserScramCredentialsRequest, context, shard) in
        let response = request.response(from: shard.view?.image ?? ClusterImage())
        shard.note(context.token, response.results.lazy.map(\.errorCode))
        return response
    }

    static let describeClientQuotas = Handler.answering(
        .describeClientQuotas, 0...1,
        access: .whole(.describeConfigs, on: { _ in .cluster }) { request, code, _ in
            request.refused(with: code)
        }
    ) { (request: DescribeClientQuotasRequest, context, shard) in
        let response = request.response(from: shard.view?.image ?? ClusterImage())
        shard.note(context.token, [response.errorCode])
        return response
    }

    /// Lists the caller's own tokens, and others with Describe on the token or DescribeTokens on
    /// its owner.
    static let describeDelegationToken = Handler.answering(
        .describeDelegationToken, 1...3, access: .checkedByHandler
    ) { (request: DescribeDelegationTokenRequest, context, shard) in
        let response = request.response(
            from: shard.view?.image ?? ClusterImage(), for: context.caller,
            authorizer: shard.access.authorizer,
            secretKey: shard.identity.settings.security.tokens.secretKey, version: context.version)
        shard.note(context.token, [response.errorCode])
        return response
    }
}

extension CodecError {
    /// An ACL request has the enum value 0, which no version allows. Kafka closes the connection.
    static let unknownEnumValue = CodecError.unwritableField("ACL enum value 0 (UNKNOWN)")
}
