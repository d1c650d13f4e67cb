/// The finished graph of a job: a value that any thread may have.
public struct Plan: Sendable {
    /// The job's name.
    public let job: String
    /// The operators, each after those that it gets elements from.
    public let nodes: [Node]
    /// What becomes of bad records.
    public let badRecords: BadRecords
    /// What happens when records are gone that the job has not read.
    public let lostRecords: LostRecords

    /// Likely mistakes in the job that do not prevent it from running.
    public let warnings: [String]
    package let connectors: PlannedConnectors
    package let panels: [PlannedPanel]
    package let connectorBacklogBytes: Int
    package let acceptRepeatedRows: String?
    package let idleTimeout: Duration?
    package let advanceWhenIdle: Bool
    package var state: StateStorage
    package let migrations: [StateMigration]
    package let startingPoints: [String: StartingPoint]
    package let tableTopics: Set<String>
    /// The output topics that hold a table or a model, whose records must not expire.
    package let tableOutputs: Set<String>
    package let tableShuffles: Int
    package let updatePaths: [Manifest.UpdatePath]
    /// Nil if the job captures no table.
    package let capture: Capture?
    package var captureRun = CaptureRun()
    package let namesSourcesImplicitly: Bool
    package let keepsLateRecords: Bool
    package var hasErrorsTopic: Bool { badRecords == .deadLetter || keepsLateRecords }
    package let vocabulary: Vocabulary
    package let registry: RegistryAccess?

    /// Why there is no plan; a sentence for the job's author.
    public struct Invalid: Error, CustomStringConvertible {
        /// The sentence.
        public let description: String
    }

    /// - Throws: `Invalid`.
    package init(_ job: Job) throws(Invalid) {
        self.job = job.name
        (nodes, connectors, panels) = (job.nodes, job.connectors, job.panels)
        (connectorBacklogBytes, registry) = (job.connectorBacklogBytes, job.registry)
        (badRecords, lostRecords) = (job.badRecords, job.lostRecords)
        acceptRepeatedRows = job.acceptRepeatedRows
        keepsLateRecords = job.keepsLateRecords
        (idleTimeout, advanceWhenIdle) = (job.idleTimeout, job.advanceWhenIdle)
        (warnings, state, migrations) = (job.warnings, job.state, job.migrations)
        (startingPoints, tableTopics) = (job.startingPoints, job.tableTopics)
        (tableShuffles, updatePaths) = (job.tableShuffles, job.updatePaths)
        (namesSourcesImplicitly, vocabulary) = (job.namesSourcesImplicitly, job.vocabulary)
        let tableSinks = job.nodes.filter { $0.inputs.contains(where: job.tableNodes.contains) }
        tableOutputs = Set(tableSinks.compactMap(\.topic))
        let captured = job.problems.isEmpty ? job.finishCapture() : nil
        capture = captured?.capture
        captureRun.rebuiltNodes = captured?.rebuiltNodes ?? []
        if let problem = job.problems.first ?? job.state.problem {
            throw Invalid(description: problem)
        }
        if let idleTimeout, idleTimeout <= .zero {
            throw Invalid(description: "job.idleTimeout must be positive; use nil to turn it off")
        }
        guard connectorBacklogBytes >= 1 << 16 else {
            throw Invalid(description: "job.connectorBacklogBytes must be at least 65536")
        }
        if advanceWhenIdle, idleTimeout == nil {
            throw Invalid(description: "job.advanceWhenIdle requires a job.idleTimeout")
        }
        guard nodes.contains(where: { $0.role == .source }) else {
            throw Invalid(description: "the job has no source; add job.topic(…) or job.source(…)")
        }
        guard nodes.contains(where: { $0.role == .sink }) else {
            throw Invalid(
                description: "the job has no sink; add .to(…) or .foreachBatch")
        }
        if let topic = dashboardTopic,
            nodes.contains(where: { $0.kind == "to" && $0.topic == topic })
        {
            throw Invalid(
                description: "topic \(topic) holds the job's dashboards; write to another topic")
        }
        var seen: [String: Int] = [:]
        for node in nodes {
            guard let state = node.state else { continue }
            if let other = seen.updateValue(node.id, forKey: state) {
                throw Invalid(
                    description: """
                        two states are named "\(state)" (\(nodes[other].kind) and \(node.kind)); \
                        name the newer one with \(node.kind)(name: "…")
                        """)
            }
        }
    }

    /// The topics that are read, each once.
    public var inputTopics: [String] { topics { $0.role == .source } }
    /// The topics that are written, each once.
    public var outputTopics: [String] { topics { $0.role != .source } }

    private func topics(_ isWanted: (Node) -> Bool) -> [String] {
        Set(nodes.filter(isWanted).compactMap(\.topic)).sorted()
    }

    /// Whether any elements are moved between lanes.
    public var hasShuffle: Bool { nodes.contains { $0.shuffled != nil } }

    // MARK: time

    /// The clocks that hold for the elements that a node gets: the nearest before it.
    package func clocks(of node: Int) -> Set<Int> {
        var clocks: Set<Int> = []
        var open = nodes[node].inputs
        var seen: Set<Int> = []
        while let next = open.popLast() {
            guard seen.insert(next).inserted else { continue }
            switch nodes[next].role {
            case .source, .eventTime, .processingTime, .window: clocks.insert(next)
            case .plain, .timed, .sink:
                // What is behind a shuffle and ends no window has the time that arrives there.
                if !nodes[next].timeWriters.isEmpty { clocks.insert(next) }
                open += nodes[next].inputs
            }
        }
        return clocks
    }

    /// Sources whose records' own time is asked for, be it behind a shuffle.
    package var timedSources: Set<Int> {
        var sources: Set<Int> = []
        var open = nodes.filter { $0.role == .timed }.map(\.id)
        // An `eventTime` after a shuffle learns from the watermarks before it that the input has
        // ended.
        open += nodes.filter { $0.role == .eventTime }.flatMap { keyedOrigins(of: $0.id) }
            .flatMap { nodes[$0].timeWriters }
        var seen = Set(open)
        while let next = open.popLast() {
            for clock in clocks(of: next) {
                if nodes[clock].role == .source { sources.insert(clock) }
                open += nodes[clock].timeWriters.filter { seen.insert($0).inserted }
            }
        }
        return sources
    }

    /// The sources whose records reach a node without a shuffle.
    package func sources(of node: Int) -> Set<Int> {
        var sources: Set<Int> = []
        var open = [node]
        while let next = open.popLast() {
            if nodes[next].role == .source { sources.insert(next) }
            open += nodes[next].inputs
        }
        return sources
    }

    /// The topics whose records reach a node, also through shuffles.
    package func topics(before node: Int) -> Set<String> {
        if nodes[node].role == .source { return Set([nodes[node].topic].compactMap(\.self)) }
        return Set((nodes[node].inputs + nodes[node].writers).flatMap(topics(before:)))
    }

    /// The nearest operators before a node whose results come from a shuffle.
    package func keyedOrigins(of node: Int) -> Set<Int> {
        guard nodes[node].inputs.isEmpty else {
            return nodes[node].inputs.reduce(into: []) { $0.formUnion(keyedOrigins(of: $1)) }
        }
        return nodes[node].shuffled == nil ? [] : [node]
    }

    /// A name for a node that outlives other operators' coming and going.
    package func label(of node: Int) -> String {
        let own = nodes[node]
        if let name = own.state { return name }
        // One pass finds the sources of all nodes, because a node follows its inputs.
        var reached: [Set<Int>] = []
        for index in 0...node {
            var found: Set<Int> = nodes[index].role == .source ? [index] : []
            for input in nodes[index].inputs {
                found = found.isEmpty ? reached[input] : found.union(reached[input])
            }
            reached.append(found)
        }
        let sources = reached[node].compactMap { nodes[$0].topic }.sorted()
        let alike = (0..<node).count { nodes[$0].kind == own.kind && reached[$0] == reached[node] }
        let name = "\(sources.joined(separator: "+")).\(own.kind)"
        return alike == 0 ? name : "\(name)\(alike + 1)"
    }

    // MARK: what people see

    /// Operators in groups between which elements are moved to the lanes that own their keys.
    public var stages: [[Int]] {
        var stage: [Int: Int] = [:]
        for node in nodes {
            let before = node.inputs.compactMap { stage[$0] }.max() ?? 0
            let moved = node.writers.compactMap { stage[$0] }.max().map { $0 + 1 } ?? 0
            stage[node.id] = max(before, moved)
        }
        let last = stage.values.max() ?? 0
        return (0...last).map { number in nodes.map(\.id).filter { stage[$0] == number } }
    }

    /// Equal for two builds of which the second can go on with the first one's state: names, kinds,
    /// parameters and types of states and topics; not the functions between them.
    public var fingerprint: String {
        let lines = nodes.filter { $0.state != nil || $0.topic != nil }.map {
            // The dashboard topic is named after the job, and the fingerprint must not be.
            let isPanel = $0.kind == PlannedPanel.nodeKind
            let topic = isPanel ? "" : connectors.stableName(of: $0.topic ?? "")
            return "\($0.kind)|\($0.details)|\($0.state ?? "")|\(topic)|\($0.types)"
        }
        return Manifest.hash(lines.sorted())
    }
}

extension Plan: CustomStringConvertible {
    /// The plan for people: a line for each operator.
    public var description: String {
        var text = "job \(job)\nplan \(fingerprint)\n"
        for (number, stage) in stages.enumerated() {
            text += number == 0 ? "\nsource stage\n" : "\nkeyed stage \(number)\n"
            for id in stage {
                let node = nodes[id]
                var line = "  \(id)  \(node.kind)"
                if let topic = node.topic {
                    let summary =
                        connectors.source(of: topic)?.connector.summary
                        ?? connectors.sink(of: topic)?.connector.summary
                    line += summary.map { " \($0) through \(topic)" } ?? " \(topic)"
                }
                if !node.details.isEmpty { line += " \(node.details)" }
                let from = node.inputs + node.writers
                if !from.isEmpty {
                    line += "  from \(from.map { "\($0)" }.joined(separator: ", "))"
                }
                if let state = node.state { line += "  state \(state): \(node.types)" }
                text += line + "\n"
            }
        }
        return warnings.reduce(text) { "\($0)\nwarning: \($1)\n" }
    }
}
