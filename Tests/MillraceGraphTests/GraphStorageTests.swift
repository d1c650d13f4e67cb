import MillraceBase
import MillraceGraph
import MillraceStreams
import Testing

/// Tests the stored form of a graph and the snapshots that algorithms see.
@Suite struct GraphStorageTests {
    private static func randomEdges(_ count: Int, vertices: UInt64) -> [Edge] {
        var random = SeededGenerator(seed: 1)
        return (0..<count).map { _ in
            Edge(
                from: Int64(random.next() % vertices) * 500,
                to: Int64(random.next() % vertices) * 500)
        }
    }

    @Test func edgesAreCompactAndSmallChangesLogLittle() throws {
        let graph = LocalGraph()
        let snapshot = try graph.apply(Self.randomEdges(20_000, vertices: 2000))[0]
        #expect(graph.storedBytes + snapshot.byteCount < 24 * snapshot.totalEdges)
        #expect(graph.loggedBytes == graph.storedBytes)
        #expect(try graph.apply([Edge(from: 1, to: 2)])[0].onlyAdded)
        #expect((1...12).contains(graph.loggedBytes))
        #expect(try !graph.apply([Edge(from: 1, to: 2, weight: 2)])[0].onlyAdded)
        #expect(try !graph.apply([Edge(from: 1, to: 2, isRemoved: true)])[0].onlyAdded)
    }

    @Test func varintsOfEveryLengthKeepTheirStoredForm() {
        let values: [UInt64] = (0..<64).flatMap { [1 << $0, UInt64.max >> $0] } + [0, 300]
        var buffer = VarintBuffer()
        var plain = BlockWriter()
        for value in values {
            buffer.append(atMost: 10) { $0.append(varint: value) }
            plain.append(varint: value)
        }
        #expect(buffer.bytes == plain.bytes)
        let read = BlockReader.reading([plain.bytes]) { inbox in
            values.map { _ in inbox[0].varint() }
        }
        #expect(read == values)
    }

    /// The IDs are dense, differ only in their high bits, or cover all 64 bits.
    @Test(arguments: [1, 1 << 50, 0x1E37_79B9_7F4A_7C15] as [Int64])
    func largeBucketsAreSortedAndTheLastChangeWins(spacing: Int64) throws {
        var random = SeededGenerator(seed: 2)
        func id(_ limit: Int64) -> Int64 { .random(in: -limit...limit, using: &random) &* spacing }
        let graph = LocalGraph()
        var expected: [Int64: Set<Int64>] = [:]
        for _ in 0..<2 {
            let edges = (0..<20_000).map { Edge(from: id(25), to: id(300), isRemoved: $0 % 3 == 0) }
            for edge in edges {
                expected[edge.from, default: []].insert(edge.to)
                if edge.isRemoved { expected[edge.from]?.remove(edge.to) }
            }
            let snapshot = try graph.apply(edges)[0]
            let ids = snapshot.ids
            let rows = snapshot.outgoing
            #expect(ids == Set(expected.values.joined()).union(expected.keys).sorted())
            for (source, targets) in expected {
                let row = rows.row(try #require(snapshot.index(of: source)))
                #expect(rows.neighbors[row].map { ids[Int($0)] } == targets.sorted())
            }
            for absent in [.min, -301, 301, Int64.max] {
                #expect(snapshot.index(of: absent) == nil)
            }
        }
    }

    @Test(arguments: [EdgeDirection.outgoing, .incoming, .both])
    func lanesDeriveMatchingBoundaries(direction: EdgeDirection) throws {
        let edges = Self.randomEdges(150, vertices: 100)
        let snapshots = try LocalGraph(lanes: 3).apply(edges)
        var outboxes = snapshots.map { $0.makeOutbox() }
        for snapshot in snapshots {
            let owned = snapshot.boundary(direction).owned
            owned.write(snapshot.ids, to: &outboxes[snapshot.lane])
            owned.write(
                snapshot.ids, where: { snapshot.ids[$0] % 1000 == 0 }, to: &outboxes[snapshot.lane])
        }
        for snapshot in snapshots {
            let owned = Set(snapshot.ids.prefix(snapshot.ownedCount))
            var senders: Set<Int64> = []
            for edge in edges {
                if direction != .incoming, owned.contains(edge.to) { senders.insert(edge.from) }
                if direction != .outgoing, owned.contains(edge.from) { senders.insert(edge.to) }
            }
            senders.subtract(owned)
            BlockReader.reading(outboxes.map { $0[snapshot.lane].bytes }) { inbox in
                for expected in [senders, senders.filter { $0 % 1000 == 0 }] {
                    var received: [Int64] = []
                    snapshot.boundary(direction).remote.read(from: &inbox) { (vertex, id: Int64) in
                        #expect(snapshot.ids[vertex] == id)
                        received.append(id)
                    }
                    #expect(!received.isEmpty && received.sorted() == expected.sorted())
                }
            }
        }
    }

    /// A sparse list with a position out of range, one with a truncated value, and a dense one.
    @Test(arguments: [[0, 0xFF, 0x7F], [0, 1, 5], [1, 5]] as [[UInt8]])
    func malformedMessageIsFlagged(message: [UInt8]) throws {
        let snapshot = try LocalGraph(lanes: 2).apply(Self.randomEdges(50, vertices: 20))[0]
        BlockReader.reading([[1], message]) { inbox in
            snapshot.boundary(.both).remote.read(from: &inbox) { (_, _: Int64) in }
            let flags = inbox.map(\.isMalformed)
            #expect(flags == [false, true])
        }
    }

    @Test func memoryLimitCoversCgroupAncestors() {
        #expect(
            MemoryLimit.cgroupFiles(of: "5:cpu:/x\n4:memory:/\n0::/a/b\n") == [
                "/sys/fs/cgroup/memory/memory.limit_in_bytes", "/sys/fs/cgroup/memory.max",
                "/sys/fs/cgroup/a/memory.max", "/sys/fs/cgroup/a/b/memory.max",
            ])
        #expect((1 << 20..<1 << 50).contains(MemoryLimit.process.bytes))
    }
}
