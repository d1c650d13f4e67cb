internal import MillraceGraph
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// The rows of a `GraphFrame`, with the distinct ids numbered in their order.
struct NumberedGraph {
    /// The number of each row of the vertices; nil for a NULL id.
    private(set) var rowVertices: [UInt32?] = []
    private(set) var sources: [UInt32] = []
    private(set) var targets: [UInt32] = []
    let type: SQLType
    /// The encoded ids. Equal ids have equal bytes.
    private var keys: [Bytes] = []
    /// The numbers in the order of appearance, and what the sort has made of them.
    private let numbers = KeyedTable<UInt32>()
    private var positions: [UInt32] = []
    /// Own the bytes of the keys.
    private let cursors: [StoredRows.Cursor]

    /// Edges with a NULL end or an unknown one are left out.
    /// - Parameter followsGraphX: Whether an unknown end is a vertex and NULL is an error instead,
    ///   as in GraphX, to which GraphFrames passes integer ids unchanged.
    init(
        vertices: StoredRows, idColumn: Int, edges: StoredRows, followsGraphX: Bool,
        check: () throws -> Void
    ) throws {
        let vertexRows = StoredRows.Cursor(vertices)
        let edgeRows = StoredRows.Cursor(edges)
        type = edges.types[0]
        cursors = [vertexRows, edgeRows]
        func key(_ bytes: Bytes, in column: String) throws(SparkError) -> KeyBytes? {
            // NULL is the tag 0.
            guard bytes[0] == 0 else { return KeyBytes(bytes) }
            guard followsGraphX else { return nil }
            throw SparkError(
                .illegalArgument,
                "the graph's column \(column) has a NULL; remove such rows with "
                    + "dropna(subset=[\"\(column)\"])")
        }
        while vertexRows.advance() {
            let number = try key(vertexRows.cells[idColumn], in: "id").map { add($0) }
            rowVertices.append(number)
        }
        sources.reserveCapacity(edges.count)
        targets.reserveCapacity(edges.count)
        for row in 0..<edges.count where edgeRows.advance() {
            if row & 0xFFFF == 0 { try check() }
            guard let from = try key(edgeRows.cells[0], in: "src"),
                let to = try key(edgeRows.cells[1], in: "dst"),
                let source = followsGraphX ? add(from) : numbers.find(from)?.pointee.value,
                let target = followsGraphX ? add(to) : numbers.find(to)?.pointee.value
            else { continue }
            sources.append(source)
            targets.append(target)
        }
        sort()
    }

    var count: Int { keys.count }

    private mutating func add(_ key: KeyBytes) -> UInt32 {
        if let known = numbers.find(key) { return known.pointee.value }
        numbers.restore(key, value: UInt32(keys.count))
        keys.append(key.bytes)
        return UInt32(keys.count - 1)
    }

    private mutating func sort() {
        func sorted<Value>(
            _ read: (inout ValueReader) -> Value, by precedes: (Value, Value) -> Bool
        )
            -> [Int]
        {
            let values = keys.map { key in
                var reader = ValueReader(key)
                return read(&reader)
            }
            return keys.indices.sorted { precedes(values[$0], values[$1]) }
        }
        let order =
            switch type.storage {
            case .integer: sorted({ $0.integer() ?? 0 }, by: <)
            case .real: sorted({ $0.real() ?? 0 }, by: { !$1.isTotallyOrdered(belowOrEqualTo: $0) })
            case .decimal: sorted({ $0.decimal() ?? 0 }, by: <)
            case .bytes: sorted({ $0.bytes() ?? .empty }, by: { compareBytes($0, $1) < 0 })
            }
        var positions = [UInt32](repeating: 0, count: order.count)
        for (position, old) in order.enumerated() { positions[old] = UInt32(position) }
        for edge in sources.indices {
            sources[edge] = positions[Int(sources[edge])]
            targets[edge] = positions[Int(targets[edge])]
        }
        rowVertices = rowVertices.map { $0.map { positions[Int($0)] } }
        keys = order.map { keys[$0] }
        self.positions = positions
    }

    /// The encoded id of a vertex.
    func id(of vertex: Int) -> Bytes { keys[vertex] }

    func vertex(_ id: SQLValue) -> Int? {
        let writer = ValueWriter()
        writer.append(id)
        defer { withExtendedLifetime(writer) {} }
        return numbers.find(KeyBytes(writer.bytes)).map { Int(positions[Int($0.pointee.value)]) }
    }

    func snapshot() -> GraphSnapshot {
        GraphSnapshot(vertexCount: count, sources: sources, targets: targets)
    }
}
