internal import Broker
internal import MillraceBase
internal import MillraceClientCore
internal import MillraceProtocol

extension ClientLinks {
    /// Sends what one of the client's own machines asks for, in the newest version that both sides
    /// know.
    /// - Parameter done: is told the answer, or nil where none came.
    func ask(
        _ request: ClientRequest, of target: RequestTarget,
        _ done: @escaping (ClientResponse?) -> Void
    ) {
        let node =
            switch target {
            case .any: Int.random(in: world.nodes.indices, using: &world.random)
            case .node(let id): Int(id.rawValue) - 1
            }
        let api = request.api
        let served = HandlerTable.all.first { $0.api == api }?.versions.upperBound ?? 0
        let version = min(request.versionMax, served)
        let held = Int64(request.heldMs) * Plan.ms
        send(request.message, api, version: version, to: node, held: held) { frame in
            guard let frame else { return done(nil) }
            let answer = Self.read(frame, api, version) { (reader) throws(CodecError) in
                try request.readAnswer(from: &reader, version: version)
            }
            done(answer.map { answer in frame.withUnsafeBytes { answer.detached(from: $0) } })
        }
    }
}
