import MillraceBase
import MillraceHTTP
import MillraceNet
import Synchronization
import Testing

/// The connection limit of the HTTP server.
struct HTTPLimitTests {
    private static let largeBytes = 32 << 20

    private final class LogLines: Sendable {
        let all = Mutex<[String]>([])
    }

    private let metrics = MetricsRegistry()
    private let lines = LogLines()

    private func server(limit: Int, tls: TLSContextHolder? = nil) throws -> HTTPServer {
        let sink = LogSink(capture: { [lines] line in
            lines.all.withLock { $0.append(String(decoding: line, as: UTF8.self)) }
        })
        let limit = HTTPConnectionLimit(
            connections: limit, log: sink.logger("net"), metrics: metrics)
        return try HTTPServer(host: "127.0.0.1", port: 0, tls: tls, limit: limit) { request in
            let count = request.path == "/large" ? Self.largeBytes : 1
            return HTTPResponse(body: [UInt8](repeating: UInt8(ascii: "!"), count: count))
        }
    }

    /// Sends a request and reads up to the first byte of the response body.
    private func get(_ path: String = "/", on client: TestSocket) throws {
        try client.send(Array("GET \(path) HTTP/1.1\r\nHost: a\r\n\r\n".utf8))
        while try client.receive(1) != [UInt8(ascii: "!")] {}
    }

    private func connect(_ server: HTTPServer, _ count: Int) throws -> [TestSocket] {
        try (0..<count).map { _ in try TestSocket(port: server.port) }
    }

    private func value(_ name: String) -> Int? {
        let prefix = "millrace_http_\(name) "
        return metrics.prometheusText().split(separator: "\n").first { $0.hasPrefix(prefix) }
            .flatMap { Int($0.dropFirst(prefix.count)) }
    }

    @Test func aProbeIsServedAtTheLimitAndEvictionsAreReported() throws {
        let server = try server(limit: 4)
        defer { server.stop() }
        let clients = try connect(server, 41)
        defer { withExtendedLifetime(clients) {} }
        try get(on: clients[40])
        #expect(clients[..<37].allSatisfy { $0.isClosedByPeer() })
        for client in clients[37...] { try get(on: client) }
        #expect(value("connections") == 4)
        #expect(value("connections_evicted_total") == 37)
        #expect(lines.all.withLock { $0.count { $0.contains("http.limit") } } == 1)
    }

    @Test func theLongestIdleConnectionIsClosedEvenWithAPartialRequest() throws {
        let server = try server(limit: 3)
        defer { server.stop() }
        let clients = try connect(server, 3)
        try get(on: clients[2])
        try get(on: clients[0])
        try clients[1].send(Array("GET / HT".utf8))
        try get(on: try TestSocket(port: server.port))
        #expect(clients[1].isClosedByPeer())
        try get(on: clients[0])
        try get(on: clients[2])
    }

    @Test func closedConnectionsFreeTheirSlots() throws {
        let server = try server(limit: 2)
        defer { server.stop() }
        let kept = try TestSocket(port: server.port)
        defer { withExtendedLifetime(kept) {} }
        for request in ["GET / HTTP/1.0\r\n\r\n", "not HTTP\r\n\r\n", "GET / HT", ""] {
            let client = try TestSocket(port: server.port)
            try client.send(Array(request.utf8))
            client.shutdownWriting()
            #expect(client.isClosedByPeer())
        }
        try get(on: kept)
        #expect(value("connections") == 1)
        #expect(value("connections_evicted_total") == 0)
    }

    @Test func aResponseInFlightOutlastsIdleConnections() throws {
        let server = try server(limit: 4)
        defer { server.stop() }
        let reader = try TestSocket(port: server.port)
        try get("/large", on: reader)
        let idle = try connect(server, 20)
        defer { withExtendedLifetime(idle) {} }
        try get(on: idle[19])
        #expect(try reader.receive(Self.largeBytes - 1).count == Self.largeBytes - 1)
    }

    @Test func clientsThatNeverReadCannotHoldAllSlots() throws {
        let server = try server(limit: 2)
        defer { server.stop() }
        let stalled = try connect(server, 2)
        defer { withExtendedLifetime(stalled) {} }
        for client in stalled { try get("/large", on: client) }
        try get(on: try TestSocket(port: server.port))
        #expect(stalled[0].receiveAll().count < Self.largeBytes - 1)
    }

    @Test func unfinishedTLSHandshakesCountTowardsTheLimit() throws {
        let fixture = try TLSFixture()
        let server = try server(limit: 2, tls: try fixture.holder())
        defer { server.stop() }
        let clients = try connect(server, 10)
        defer { withExtendedLifetime(clients) {} }
        #expect(clients[..<8].allSatisfy { $0.isClosedByPeer() })
        #expect(value("connections_evicted_total") == 8)
    }
}
