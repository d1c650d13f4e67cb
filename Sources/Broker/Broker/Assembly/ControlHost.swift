package import MillraceBase
package import Settings

/// Where a node is reached.
package struct NodeListeners: Sendable {
    package var clients: [RegisteredListener] = []
    package var controllers: [RegisteredListener] = []

    /// The listeners as others are told of them.
    /// - Parameters:
    ///   - ports: the port that each was bound to, by its name.
    ///   - ownAddress: what is told of a listener on all interfaces, where nothing else is set.
    package init(
        _ settings: NodeSettings, ports: [String: UInt16],
        ownAddress: (_ listener: String) -> String
    ) {
        for listener in settings.listeners {
            let registered = RegisteredListener(
                name: listener.name, host: listener.advertisedHost ?? ownAddress(listener.name),
                port: listener.advertisedPort ?? ports[listener.name] ?? listener.port,
                securityProtocol: listener.securityProtocol)
            if listener.isController {
                controllers.append(registered)
            } else {
                clients.append(registered)
            }
        }
    }
}

/// What a control loop takes from the machine that it runs on.
package struct ControlHost {
    package var now: Moment
    /// The kernel's, drawn at each boot.
    package var bootID: String
    package var random: SeededGenerator
    /// Why certificates that are to be set cannot be used; nil if they can.
    package var problemOfTLS: @Sendable (TLSSettings) -> String?
    package var brokenRules = BrokenRules()
    /// How many records of the controller's own decisions a batch has at most, in a simulation:
    /// other nodes get one batch at a time then. Nil: as usual.
    package var metadataBatchMax: Int?

    package init(
        now: Moment, bootID: String, random: SeededGenerator,
        problemOfTLS: @escaping @Sendable (TLSSettings) -> String?
    ) {
        (self.now, self.bootID, self.random) = (now, bootID, random)
        self.problemOfTLS = problemOfTLS
    }
}
