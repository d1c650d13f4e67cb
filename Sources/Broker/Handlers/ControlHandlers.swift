internal import MillraceProtocol

extension Handler {
    /// The APIs that a shard passes to the control loop, which authorizes and forwards them.
    static let controllerAPIs = ControllerAPI.all.filter { $0.audience == .clients }.map {
        forwarded($0.api, $0.versions, decode: $0.decodeRequest)
    }
}
