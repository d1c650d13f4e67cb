package import MillraceAuth

/// The listener and identity of a connection. A login replaces the instance, so a request keeps
/// the identity with which it arrived.
package final class ConnectionInfo: Sendable {
    /// The listener's name.
    package let listener: String
    /// The peer's address as Kafka shows it, `/127.0.0.1`.
    package let clientHost: String
    package let caller: Caller

    package init(listener: String, clientHost: String, caller: Caller? = nil) {
        (self.listener, self.clientHost) = (listener, clientHost)
        self.caller = caller ?? Caller(.anonymous, host: clientHost)
    }
}
