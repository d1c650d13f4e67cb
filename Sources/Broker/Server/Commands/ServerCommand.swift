internal import Glibc
internal import MillraceBase
package import Settings

/// `millrace server`: runs a node until a signal asks it to stop.
package enum ServerCommand {
    /// Starts the node, waits for SIGTERM or SIGINT, stops it.
    ///
    /// Called on the main thread before any other is started: the signals are blocked for all.
    /// - Parameter reload: reads the settings again, for changed keys of the remote store.
    /// - Returns: the process's exit code.
    package static func run(
        _ settings: NodeSettings, version: String,
        reload: @escaping @Sendable () throws -> ServerConfig
    ) throws(CommandError) -> Int32 {
        let signals = ServiceSignals()
        signal(SIGPIPE, SIG_IGN)
        let systemd = SystemdNotifier()
        let sink = LogSink(level: settings.logLevel, format: settings.logFormat)
        sink.setNode(settings.nodeID)
        let mark = DecommissionMark(settings)
        let node = try NodeProcess(settings, version: version, sink: sink, reload: reload) {
            do throws(CommandError) {
                try mark.write()
            } catch {
                // The node still exits at each start, as soon as it has read the metadata.
                sink.logger("node").error("\(mark.message); \(error.description)")
            }
            kill(getpid(), SIGTERM)
        }
        for listener in node.listeners {
            sink.logger("node").info(
                "listening",
                [
                    "listener": .text(listener.name), "host": .text(listener.host),
                    "port": LogValue(listener.port),
                ])
        }
        let number = awaitSignal(signals, reportingOn: node, to: systemd, sink.logger("node"))
        // systemd treats an exit without READY=1 as a failure, even after a requested stop.
        systemd?.send("READY=1\nSTOPPING=1\nSTATUS=Stopping")
        sink.logger("node").info("stopping", ["signal": LogValue(number)])
        let isClean = node.stop()
        guard mark.exists else { return isClean ? 0 : 1 }
        sink.logger("node").info("\(mark.message)")
        return 0
    }

    /// Waits for a signal. Reports readiness when the node serves, or after ten seconds: a node
    /// may be waiting for a quorum that forms only when the operator starts the next host.
    private static func awaitSignal(
        _ signals: ServiceSignals, reportingOn node: NodeProcess, to systemd: SystemdNotifier?,
        _ log: Log
    ) -> Int32 {
        if let systemd {
            var deadline: ContinuousClock.Instant? = .now + .seconds(10)
            while !node.isServing {
                if let due = deadline, due <= .now {
                    systemd.send("READY=1\nSTATUS=Not serving yet: loading logs or no quorum")
                    deadline = nil
                }
                if let number = signals.poll(timeout: .milliseconds(50), log: log) { return number }
                if deadline == nil, node.canReturnFromFullDisk { restart(node, log) }
            }
            systemd.send("READY=1\nSTATUS=Serving")
        }

        while true {
            if let number = signals.poll(timeout: .seconds(5), log: log) { return number }
            if node.canReturnFromFullDisk { restart(node, log) }
        }
    }

    /// Runs this program again under the same process id. A failed write can have left part of a
    /// batch behind, so the logs need the recovery of a start.
    private static func restart(_ node: NodeProcess, _ log: Log) -> Never {
        log.info("the disk has space again, so the node restarts")
        _ = node.stop()

        // The resolved path keeps the process's name. It is gone if the package was upgraded.
        let link = "/proc/self/exe"
        if let path = realpath(link, nil) { execv(path, CommandLine.unsafeArgv) }
        execv(link, CommandLine.unsafeArgv)

        log.error("cannot restart: start the node again", ["errno": LogValue(errno)])
        exit(1)
    }
}
