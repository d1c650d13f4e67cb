internal import MillraceBase
package import MillraceProtocol

/// Describes one API: its versions, its authorization rule and the code that serves it.
///
/// A handler responds at once (`answering`), responds later through `Shard.reply` (`deferring`), or
/// leaves the request to the controller (`forwarded`). There is no other way to create one, so an
/// API without an authorization rule does not compile.
package struct Handler: Sendable {
    typealias Run = @Sendable (Shard, RequestContext, inout ByteReader) throws(CodecError) -> Void

    package let api: ApiKey
    package let versions: ClosedRange<Int16>
    /// The versions in ApiVersions, which differ from `versions` only for Produce.
    package let advertised: ClosedRange<Int16>
    let run: Run

    private init(
        _ api: ApiKey, _ versions: ClosedRange<Int16>, advertised: ClosedRange<Int16>? = nil,
        run: @escaping Run
    ) {
        self.api = api
        self.versions = versions
        self.run = run
        self.advertised = advertised ?? versions
    }

    /// A handler that responds at once.
    /// - Parameter validate: an error closes the connection, as for an undecodable request.
    static func answering<Q: Message, R: Message>(
        _ api: ApiKey, _ versions: ClosedRange<Int16>, access: AccessRule<Q>,
        validate: (@Sendable (Q) throws(CodecError) -> Void)? = nil,
        _ body: @escaping @Sendable (Q, RequestContext, Shard) -> R
    ) -> Handler {
        deferring(api, versions, access: access, validate: validate) { request, context, shard in
            shard.reply(context.token, body(request, context, shard))
        }
    }

    /// A handler that responds later. It must call `Shard.reply` on the shard that it was given.
    static func deferring<Q: Message>(
        _ api: ApiKey, _ versions: ClosedRange<Int16>, advertised: ClosedRange<Int16>? = nil,
        access: AccessRule<Q>, validate: (@Sendable (Q) throws(CodecError) -> Void)? = nil,
        _ body: @escaping @Sendable (Q, RequestContext, Shard) -> Void
    ) -> Handler {
        Handler(api, versions, advertised: advertised) {
            shard, context, reader throws(CodecError) in
            var request = try Q(from: &reader, version: context.version)
            try validate?(request)
            guard access.admit(&request, context, shard) else { return }
            body(request, context, shard)
        }
    }

    /// A request that the active controller authorizes and serves. The shard only decodes it.
    static func forwarded(
        _ api: ApiKey, _ versions: ClosedRange<Int16>,
        decode: @escaping @Sendable (inout ByteReader, Int16) throws(CodecError) -> any Message
    ) -> Handler {
        Handler(api, versions) { shard, context, reader throws(CodecError) in
            let decoded = try decode(&reader, context.version)
            guard let request = shard.quotas.mutations.admit(decoded, context.token, shard) else {
                return
            }
            shard.control(
                .request(request, context.token, context.connection, clientID: context.clientID))
        }
    }
}
