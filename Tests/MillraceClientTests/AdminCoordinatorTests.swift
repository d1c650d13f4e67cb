import MillraceBase
import MillraceClient
import MillraceClientCore
import MillraceNet
import MillraceProtocol
import Testing

/// Names a dead coordinator if it has one, and then itself. It refuses the first requests for a
/// group with `refusals`, and repeats the last of them.
private final class MovingCoordinator: ConnectionHandler {
    private let port: Int32
    private var deadPort: Int32?
    private var refusals: [ErrorCode]

    init(port: Int32, deadPort: Int32?, refusals: [ErrorCode]) {
        self.port = port
        self.deadPort = deadPort
        self.refusals = refusals
    }

    func opened(_ connection: Connection) {}
    func closed(_ connection: Connection, reason: CloseReason) {}

    func received(_ frame: UnsafeMutableRawBufferPointer, on connection: Connection) {
        #expect(throws: Never.self) {
            var reader = ByteReader(UnsafeRawBufferPointer(frame))
            let header = try RequestHeader.read(from: &reader)
            let api = try #require(ApiKey(rawValue: header.requestApiKey))
            var writer = ByteWriter()
            try writer.writeResponse(
                response(to: api), api: api, version: header.requestApiVersion,
                correlationID: header.correlationId)
            writer.withBytes { connection.send(copying: $0) }
        }
    }

    private func response(to api: ApiKey) -> any Message {
        switch api {
        case .apiVersions:
            var response = ApiVersionsResponse()
            for api in [ApiKey.apiVersions, .findCoordinator, .describeGroups, .deleteGroups] {
                response.apiKeys.append(
                    .with {
                        $0.apiKey = api.rawValue
                        $0.maxVersion = ClientRequest.versionMax(of: api)
                    })
            }
            return response
        case .findCoordinator:
            var coordinator = FindCoordinatorResponse.Coordinator()
            coordinator.nodeId = deadPort == nil ? 1 : 2
            coordinator.host = "127.0.0.1"
            coordinator.port = deadPort.take() ?? port
            return FindCoordinatorResponse.with { $0.coordinators = [coordinator] }
        case .describeGroups:
            var group = DescribeGroupsResponse.Group()
            group.errorCode = nextCode()
            group.groupState = "Stable"
            return DescribeGroupsResponse.with { $0.groups = [group] }
        default:
            let code = nextCode()
            return DeleteGroupsResponse.with { $0.results = [.with { $0.errorCode = code }] }
        }
    }

    private func nextCode() -> Int16 {
        (refusals.count > 1 ? refusals.removeFirst() : refusals[0]).rawValue
    }
}

struct AdminCoordinatorTests {
    private static let move: [ErrorCode] = [
        .notCoordinator, .coordinatorNotAvailable, .coordinatorLoadInProgress, .none,
    ]

    private func withAdmin(
        refusals: [ErrorCode], startsDead: Bool = false, timeout: Duration = .seconds(60),
        _ body: (Admin) async throws -> Void
    ) async throws {
        let socket = try ListeningSocket(name: "PLAINTEXT", host: "127.0.0.1", port: 0)
        let dead = try ListeningSocket(name: "PLAINTEXT", host: "127.0.0.1", port: 0)
        let waker = try Waker()
        let thread = try WorkerThread(name: "coordinator") {
            #expect(throws: Never.self) {
                let loop = try EventLoop(waker: waker)
                let handler = MovingCoordinator(
                    port: Int32(socket.address.port),
                    deadPort: startsDead ? Int32(dead.address.port) : nil, refusals: refusals)
                try loop.listen(on: socket, settings: ConnectionSettings(), handler: handler)
                try loop.listen(on: dead, settings: ConnectionSettings(), handler: Closing())
                loop.run()
            }
        }
        defer {
            waker.stop()
            thread.join()
        }
        var settings = try ClientSettings(bootstrap: "127.0.0.1:\(socket.address.port)")
        settings.requestTimeout = timeout
        let admin = try await Admin.open(settings)
        await #expect(throws: Never.self) { try await body(admin) }
        await admin.close()
    }

    @Test func readsAndChangesFollowACoordinatorThatMoves() async throws {
        try await withAdmin(refusals: Self.move) { admin in
            let group = try await admin.describeGroup("g")
            #expect(group?.groupState == "Stable")
        }
        try await withAdmin(refusals: Self.move) { try await $0.deleteGroup("g") }
    }

    @Test func onlyReadsAreRepeatedAfterALostConnection() async throws {
        try await withAdmin(refusals: [.none], startsDead: true) { admin in
            let group = try await admin.describeGroup("g")
            #expect(group?.groupState == "Stable")
        }
        try await withAdmin(refusals: [.none], startsDead: true) { admin in
            await #expect(throws: ClientError.self) { try await admin.deleteGroup("g") }
        }
    }

    @Test func otherRefusalsAreNotRepeated() async throws {
        try await withAdmin(refusals: [.nonEmptyGroup, .none]) { admin in
            await #expect(throws: ClientError.refused(.nonEmptyGroup, "")) {
                try await admin.deleteGroup("g")
            }
        }
    }

    @Test func theSearchEndsAtTheTimeout() async throws {
        try await withAdmin(refusals: [.notCoordinator], timeout: .milliseconds(500)) { admin in
            await #expect(throws: ClientError.self) { try await admin.describeGroup("g") }
        }
    }
}

/// Closes each connection at its first request.
private final class Closing: ConnectionHandler {
    func opened(_ connection: Connection) {}
    func closed(_ connection: Connection, reason: CloseReason) {}

    func received(_ frame: UnsafeMutableRawBufferPointer, on connection: Connection) {
        connection.close("the broker has died")
    }
}
