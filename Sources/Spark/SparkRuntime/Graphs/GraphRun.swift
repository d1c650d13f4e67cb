internal import MillraceBase
internal import MillraceGraph
internal import SQLEngine
internal import SQLValues
package import SparkPlans
package import SparkWire

/// Runs an algorithm of GraphFrames in the calling thread.
package struct GraphRun {
    /// Appends the result of a vertex.
    private typealias Write = (_ vertex: Int, ValueWriter) -> Void

    /// Upper estimates of the memory, with the algorithm's own arrays.
    private static let vertexBytes = 200
    private static let edgeBytes = 32

    private let graph: NumberedGraph
    private let check: () throws -> Void

    /// The rows of the vertices, each with its result. As in GraphFrames, those with a NULL id
    /// remain only in the triangle count.
    package static func run(
        _ task: GraphTask, vertices: StoredRows, edges: StoredRows,
        isCancelled: @escaping @Sendable () -> Bool
    ) throws(SparkError) -> StoredRows {
        try reportingErrors {
            let check = { if isCancelled() { throw SparkError.interrupted } }
            try checkMemory(task.method, vertices: vertices.count, edges: edges.count)
            let usesJoins =
                switch task.method {
                case .triangles, .pathPositions: true
                default: false
                }
            let graph = try NumberedGraph(
                vertices: vertices, idColumn: task.idColumn, edges: edges,
                followsGraphX: edges.types[0] == .bigint && !usesJoins, check: check)
            let write = try GraphRun(graph: graph, check: check).results(of: task.method, vertices)
            let builder = StoredRows.Builder(types: task.schema.map(\.type))
            let rows = StoredRows.Cursor(vertices)
            for vertex in graph.rowVertices where rows.advance() {
                guard vertex != nil || task.method == .triangles else { continue }
                builder.appendRow { row in
                    row.append(raw: rows.row)
                    if let vertex { write(Int(vertex), row) } else { row.append(integer: 0) }
                }
            }
            return try withExtendedLifetime(graph) { try builder.finish() }
        }
    }

    private static func checkMemory(_ method: GraphTask.Method, vertices: Int, edges: Int) throws {
        let results =
            switch method {
            case .personalizedRanks(_, _, let ids), .distances(let ids, _): ids.count
            default: 1
            }
        let bytes = vertices * (vertexBytes + 8 * results) + edges * edgeBytes
        // Vertices and degrees are counted in 32 bits.
        let limit = min(MemoryLimit.process.bytes / 2, 32 << 30)
        guard bytes > limit else { return }
        throw SparkError(
            .runtime,
            "the graph of \(vertices) vertices and \(edges) edges needs about \(bytes >> 20) MiB, "
                + "but may use \(limit >> 20) MiB (half of the process's memory, at most 32 GiB); "
                + "filter it" + (results > 1 ? ", pass fewer ids," : "") + " or add memory")
    }

    private func results(of method: GraphTask.Method, _ vertices: StoredRows) throws -> Write {
        switch method {
        case .ranks(let reset, let iterations, let source):
            let ranks = try GraphXRanks(graph.snapshot(), reset: reset)
                .ranks(iterations: iterations, source: try source.map(vertex), check: check)
            return { $1.append(real: ranks[$0]) }
        case .convergedRanks(let reset, let tolerance, let source):
            let ranks = try GraphXRanks(graph.snapshot(), reset: reset)
                .ranks(tolerance: tolerance, source: try source.map(vertex), check: check)
            return { $1.append(real: ranks[$0]) }
        case .personalizedRanks(let reset, let iterations, let sources):
            let rule = GraphXRanks(graph.snapshot(), reset: reset)
            let ranks = try sources.map {
                try rule.ranks(iterations: iterations, source: try vertex($0), check: check)
            }
            return { vertex, row in
                row.append(
                    .list([.integer(1), .null, .null, .list(ranks.map { .real($0[vertex]) })]))
            }
        case .components(let usesIDs):
            let algorithm = ConnectedComponents(graph.snapshot(), maxSteps: .max)
            return labels(
                try values(of: algorithm, count: graph.count, missing: 0), usesIDs: usesIDs)
        case .strongComponents: return labels(graph.snapshot().strongComponents())
        case .labels(let iterations):
            let algorithm = LabelPropagation(graph.snapshot(), iterations: iterations)
            return labels(try values(of: algorithm, count: graph.count, missing: 0))
        case .triangles:
            let counts: [Int64] = try values(
                of: TriangleCount(graph.snapshot()), count: graph.count, missing: 0)
            return { $1.append(integer: counts[$0]) }
        case .distances(let landmarks, let isDirected):
            return try distances(to: landmarks, isDirected: isDirected)
        case .pathPositions(let lengthMax): return try pathPositions(vertices, lengthMax: lengthMax)
        }
    }

    private func values<Value: BitwiseCopyable>(
        of algorithm: some GraphAlgorithm, count: Int, missing: Value
    ) throws -> [Value] {
        try LocalGraph.run([algorithm], check: check)
        var writer = BlockWriter()
        return try (0..<count).map { vertex in
            writer.bytes.removeAll(keepingCapacity: true)
            try algorithm.writeValue(of: vertex, to: &writer)
            return writer.bytes.withUnsafeBytes {
                $0.isEmpty ? missing : $0.loadUnaligned(as: Value.self)
            }
        }
    }

    /// A label is a vertex. It is written as its id if that is an integer, and else as its number.
    private func labels(_ labels: [Int64], usesIDs: Bool = false) -> Write {
        guard usesIDs || graph.type == .bigint else { return { $1.append(integer: labels[$0]) } }
        return { $1.append(raw: graph.id(of: Int(labels[$0]))) }
    }

    private func vertex(_ id: SQLValue) throws -> Int {
        if let vertex = graph.vertex(id) { return vertex }
        let text = id.stringValue ?? (graph.type == .bigint ? id.integerValue.map { "\($0)" } : nil)
        throw SparkError(
            .illegalArgument,
            "the graph has no vertex with the \(text.map { "id '\($0)'" } ?? "given id"); pass a "
                + "value of the column id")
    }

    // MARK: Paths

    private func hops(from source: Int, in snapshot: GraphSnapshot) throws -> [Double] {
        let search = ShortestPaths(snapshot, source: Int64(source), weighted: false, maxSteps: .max)
        return try values(of: search, count: graph.count, missing: .infinity)
    }

    private func distances(to landmarks: [SQLValue], isDirected: Bool) throws -> Write {
        let reversed = GraphSnapshot(
            vertexCount: graph.count, sources: graph.targets + (isDirected ? [] : graph.sources),
            targets: graph.sources + (isDirected ? [] : graph.targets))
        // GraphFrames ignores an unknown landmark if the ids are integers.
        let found = try landmarks.filter { graph.type != .bigint || graph.vertex($0) != nil }.map {
            (id: $0, hops: try hops(from: try vertex($0), in: reversed))
        }
        return { vertex, row in
            let reached = found.filter { $0.hops[vertex].isFinite }
            row.append(.list(reached.flatMap { [$0.id, .integer(Int64($0.hops[vertex]))] }))
        }
    }

    /// Searches from the starts and back from the ends. An added vertex precedes each set.
    private func pathPositions(_ vertices: StoredRows, lengthMax: Int) throws -> Write {
        func hops(markedIn column: Int, along sources: [UInt32], _ targets: [UInt32]) throws
            -> [Double]
        {
            let rows = StoredRows.Cursor(vertices)
            var marked: [UInt32] = []
            for vertex in graph.rowVertices where rows.advance() {
                if let vertex, rows.integer(column) == 1 { marked.append(vertex) }
            }
            let snapshot = GraphSnapshot(
                vertexCount: graph.count + 1,
                sources: sources + marked.map { _ in UInt32(graph.count) },
                targets: targets + marked)
            return try self.hops(from: graph.count, in: snapshot).map { $0 - 1 }
        }
        let width = vertices.types.count
        let before = try hops(markedIn: width - 2, along: graph.sources, graph.targets)
        let after = try hops(markedIn: width - 1, along: graph.targets, graph.sources)
        let length = min(zip(before, after).map(+).min() ?? 0, Double(lengthMax))
        return { vertex, row in
            guard before[vertex] + after[vertex] <= length else { return row.appendNull() }
            row.append(integer: Int64(before[vertex]))
        }
    }
}
