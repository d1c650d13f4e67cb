package import MillraceBase
internal import MillraceHTTP
internal import MillraceNet
package import Operations

/// The web console: an HTTP server for the pages and the API.
package final class ConsoleServer: Sendable {
    private static let connectionsMax = 256
    private static let bodyBytesMax = 1 << 20

    /// The URL for browsers.
    package let url: String
    /// The port that the console listens on.
    package let port: UInt16
    private let server: HTTPServer
    private let tls: TLSContextHolder?
    private let log: Log

    /// Starts serving. The cluster is not contacted until a request needs it.
    package init(
        _ options: ConsoleOptions, cluster: ClusterOperations,
        log: Log = .disabled
    ) throws(OperationError) {
        self.log = log
        do throws(NetError) {
            tls = try options.tls.map { settings throws(NetError) in
                try TLSContextHolder(settings, role: .server)
            }
        } catch {
            throw OperationError(
                "cannot use --http-cert and --http-key: \(error.description)", .invalid)
        }
        let routes = Route.all(options)
        let dispatcher = Dispatcher(options, cluster: cluster, routes: routes, log: log)
        do throws(NetError) {
            server = try HTTPServer(
                host: options.listen.host, port: options.listen.port ?? 0, tls: tls,
                bodyBytesMax: Self.bodyBytesMax,
                limit: HTTPConnectionLimit(connections: Self.connectionsMax, log: log),
                deferred: { dispatcher.handle($0, $1) })
        } catch {
            throw OperationError("\(error.description); choose another address with --listen")
        }
        port = server.port
        url = options.url(port: port)
    }

    /// Loads a renewed certificate for new connections. Call about once a second.
    package func reloadCertificate() {
        switch tls?.reloadIfChanged() {
        case .reloaded: log.info("reloaded the HTTPS certificate")
        case .failed(let error):
            log.warn(
                "cannot reload the HTTPS certificate; keeping the previous one",
                ["error": .text(error.description)])
        case .unchanged, nil: break
        }
    }

    /// Closes the port and all connections, which cancels the streams.
    package func stop() { server.stop() }
}
