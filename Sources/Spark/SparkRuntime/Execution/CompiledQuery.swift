internal import MillraceStreams
internal import QueryHost
internal import SQLConnectors
internal import SQLEngine
internal import SQLLanguage
internal import SQLValues
internal import SparkPlans
internal import SparkWire

/// A planned query with its sources.
struct CompiledQuery {
    /// The query before it was planned.
    let written: Relation
    let query: QueryPlan
    let plan: Plan
    /// In the order in which the relation reads them. Equal tables share a source.
    let sources: [KafkaSource]
    /// The stream sources other than Kafka, in the same order.
    let streams: [StreamTable]
    /// The scans of a batch query other than Kafka.
    let batchScans: [Relation: RowFeed.Source]
    /// As in `SparkScans`.
    let tables: [String: ScannedTable]
    /// As in `QueryBuilder.stateLayouts`.
    let layouts: [String: String]
    /// As in `QueryBuilder.sparkStates`.
    let states: [Relation: String]
    let provenance: QueryProvenance?

    var isANSI: Bool { query.settings.isANSI }
    /// Whether an operator keeps rows between triggers.
    var keepsRows: Bool {
        Manifest(plan).states.contains { !["watermark", "sort"].contains($0.kind) }
    }

    /// - Parameters:
    ///   - kafka: The relation's Kafka sources, if they exist already.
    ///   - isPlanned: Whether the relation is a result of the planner.
    ///   - order: What the reader of a batch query needs.
    ///   - columns: Those that the sink needs; nil for all.
    init(
        _ relation: Relation, _ context: ScanContext, panel: TriggerPanel? = nil,
        kafka: KafkaSources? = nil, isPlanned: Bool = false, order: RowOrder.Need? = nil,
        columns: [Int]?
    ) throws(SparkError) {
        let settings = context.settings
        let environment = context.environment
        let relation = isPlanned ? relation : try relation.resolvingFileColumns()
        let kafka = if let kafka { kafka } else { try KafkaSources(of: relation, context) }
        let scans = SparkScans(
            sources: kafka.byTable, rows: context.opensTables ? environment.rows : nil)
        var streams = [StreamTable]()
        var seen = Set<TableDefinition>()
        for table in relation.scannedTables
        where context.opensTables && table.isStream != settings.isBounded
            && seen.insert(table).inserted
        {
            if !table.isStream {
                var source = context.filteredSources[table]
                if source == nil { source = try environment.sources.batch(table, context) }
                scans.batchTables[table] = source
            } else if let source = try context.environment.sources.stream(table, context) {
                streams.append(StreamTable(source))
                scans.streamTables[table] = streams.last
            }
        }
        sources = kafka.all
        self.streams = streams
        provenance = context.provenance
        var layouts: [String: String] = [:]
        var states: [Relation: String] = [:]
        let addSink = { (rows: RowStream, builder: QueryBuilder) throws(ScriptError) in
            try panel?.add(rows, to: builder)
            layouts = builder.stateLayouts
            states = builder.sparkStates
            builder.addStep("select", input: rows, fields: [], role: .sink) { context in
                let memoryBytes = context.wiring.memory?.bufferBytes ?? .max
                let result = ResultRows(
                    types: rows.types, columns: columns, memoryBytes: memoryBytes)
                context.lane.attachments[ResultRows.attachmentName] = result
                return result.append
            }
        }
        do throws(ScriptError) {
            let outputs = [QueryPlan.Output(relation, into: nil)]
            var given = QueryPlan(outputs, settings: settings)
            if isPlanned { given.staticInputs = PlanGraph([relation]).staticInputs }
            query = isPlanned ? given : try Planner.plan(outputs, settings: settings)
            plan = try query.localPlan(
                directory: ".", defersResults: settings.isBounded, tables: scans,
                order: order, isCancelled: context.isCancelled, select: addSink)
        } catch { throw SparkError(.analysis, error.message) }
        self.layouts = layouts
        batchScans = scans.batchScans
        tables = scans.tables
        self.states = states
        written = relation
    }
}
