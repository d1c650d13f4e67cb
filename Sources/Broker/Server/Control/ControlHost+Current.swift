package import Broker
package import MillraceBase
internal import MillraceNet
package import Settings
package import Storage

extension ControlLoop {
    /// Opens the metadata log of a node of this machine. On the control thread.
    package static func openHere(
        _ settings: NodeSettings, directory: LogDirectory, listeners: NodeListeners, shards: Int,
        log: Log
    ) throws(CommandError) -> ControlLoop {
        try CommandError.wrapping {
            try open(
                settings, directory: directory, listeners: listeners, shards: shards,
                on: .current(), log: log)
        }
    }
}

extension ControlHost {
    /// This machine, now.
    fileprivate static func current() -> ControlHost {
        var generator = SystemRandomNumberGenerator()
        return ControlHost(
            now: SystemClock.now(), bootID: SystemClock.bootID(),
            random: SeededGenerator(seed: generator.next()), problemOfTLS: problem)
    }

    /// Why TLS settings cannot be used, from trying them.
    @Sendable private static func problem(_ settings: Settings.TLSSettings) -> String? {
        do throws(NetError) {
            _ = try TLSContext(MillraceNet.TLSSettings(settings), role: .server)
            return nil
        } catch {
            return error.description
        }
    }
}

extension NodeListeners {
    /// The listeners of this process.
    /// - Parameter ports: the port that each was bound to, by its name.
    package init(_ settings: NodeSettings, ports: [String: UInt16], log: Log) {
        self.init(settings, ports: ports) { listener in
            let address = AdvertisedAddress.ofThisMachine()
            log.warn(
                "listener has no advertised host; using an interface address: set "
                    + "advertised.listeners",
                code: "listener.advertised",
                ["listener": .text(listener), "address": .text(address)])
            return address
        }
    }
}
