internal import MillraceBase
package import MillraceStreams

/// The parameters of an operator that runs an algorithm on the snapshots of a graph.
package struct GraphOperator: Sendable {
    let kind: String
    let details: String
    let state: String
    let every: Duration
    /// In milliseconds.
    let keeping: Int64?
    let limitParameter: String
    var parallelism: Int?
    var memoryLimit: Int?

    /// - Parameters:
    ///   - kind: The algorithm's name in the API.
    ///   - details: Parameters that previous values depend on. An upgrade cannot change them.
    ///   - limitParameter: The parameter to raise if the algorithm does not converge.
    package init(
        _ kind: String, details: String, state: String, every: Duration, keeping: Duration?,
        limitParameter: String
    ) {
        self.kind = kind
        self.details = details
        self.state = state
        self.every = every
        self.keeping = keeping.map { min($0.wholeMilliseconds, 4 * Timestamp.farthest) }
        self.limitParameter = limitParameter
    }

    /// - Returns: The operator's node.
    func add(
        to job: Job, types: String, inputs: (IterationSettings) -> [ExchangeInput],
        program:
            @escaping @Sendable (Wiring, _ node: Int, Participants, GraphProgram.Settings) ->
            any SuperstepProgram
    ) -> Int {
        var iteration = IterationSettings(
            job, kind: kind, state: state, every: every, parallelism: parallelism)
        iteration.maxInputBytes = min(iteration.maxInputBytes, MemoryLimit.process.bytes / 4)
        let settings = GraphProgram.Settings(
            state: state, length: iteration.length, keeping: keeping, memoryLimit: memoryLimit,
            limitParameter: limitParameter)
        let exchange = inputs(iteration)
        return job.addIteration(iteration, details: details, inputs: exchange, types: types) {
            program($0, $1, $2, settings)
        }
    }

    /// Runs an algorithm on edges whose weights are valid.
    package func changes(
        of edges: DataStream<Edge>,
        _ make: @escaping @Sendable (GraphSnapshot) -> any GraphAlgorithm
    ) -> DataStream<VertexChange> {
        let node = add(to: edges.job, types: "rows", inputs: { [edges.sendEdges($0, late: nil)] }) {
            wiring, node, lanes, settings in
            GraphProgram(
                settings, lanes: lanes, output: Self.output(wiring, node: node, names: nil),
                algorithm: make)
        }
        return DataStream(job: edges.job, node: node)
    }

    /// Runs an algorithm on edges between named vertices, whose weights are valid.
    package func changes(
        of edges: DataStream<NamedEdge>,
        _ make: @escaping @Sendable (GraphSnapshot, VertexNames) -> any GraphAlgorithm
    ) -> DataStream<VertexChange> {
        let node = add(to: edges.job, types: "rows", inputs: { [edges.sendNamedEdges($0)] }) {
            wiring, node, lanes, settings in
            let names = VertexNames()
            let graph = GraphProgram(
                settings, lanes: lanes, output: Self.output(wiring, node: node, names: names)
            ) { snapshot in
                names.snapshot = snapshot
                return make(snapshot, names)
            }
            return NamingProgram(graph, names: names, lanes: lanes)
        }
        return DataStream(job: edges.job, node: node)
    }

    private static func output(
        _ wiring: Wiring, node: Int, names: VertexNames?
    ) -> GraphProgram.Output {
        let output: Receive<VertexChange> = wiring.output(of: node)
        let count = wiring.counter(node)
        return GraphProgram.Output(
            value: { id, old, new, time in
                (names?[id] ?? []).withUnsafeBufferPointer { name in
                    var change = VertexChange(id: id, name: name, old: old, new: new)
                    count.pointee += 1
                    output(&change, Timestamp(time))
                }
            }, summary: { _ in }, warn: { wiring.warn($0) }, spend: { wiring.spend($0) })
    }
}

/// The value of a vertex before and after a snapshot, as the algorithm wrote it. The bytes are
/// valid during the call that receives them.
package struct VertexChange {
    package let id: Int64
    /// Empty unless the vertices have names.
    package let name: Bytes
    package let old: Bytes?
    package let new: Bytes?
}
