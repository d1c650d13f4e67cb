import Foundation
import TestSupport
import Testing

/// An application that leaks connections until there are no more.
struct ConnectionLimitTests {
    @Test func clientsThatTakeAllConnectionsDoNotCutTheNodeOff() async throws {
        let node = try await LocalNode.start(config: ["max.connections=5"])
        // A size, the API's number and version, a correlation, and no name.
        let question = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xFF, 0xFF] as [UInt8]
        func isServed(_ address: String) throws -> Bool {
            let port = try #require(address.split(separator: ":").last.flatMap { UInt16($0) })
            let connection = try TestConnection(port: port)
            defer { connection.close() }
            connection.send(question)
            return connection.answers(seconds: 5)
        }
        let port = try #require(node.tls.split(separator: ":").last.flatMap { UInt16($0) })
        let leaked = try (0..<10).map { _ in try TestConnection(port: port) }
        #expect(leaked.last?.drain(seconds: 5) == true, "there are no more")
        // The brokers' own listener.
        #expect(try isServed(node.plaintext))
        for connection in leaked { connection.close() }
        await node.remove()
    }
}
