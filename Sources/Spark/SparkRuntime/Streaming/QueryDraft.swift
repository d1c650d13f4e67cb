internal import MillraceClientCore
internal import MillraceStreamCore
internal import SQLConnectors
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// A streaming query that has found its checkpoint. The checkpoint's pins decide the plan, so the
/// query is planned only when that is first needed.
final class QueryDraft {
    /// How long Kafka requests may fail before the query does.
    private static let timeout = Duration.seconds(180)

    let definition: StreamingQuery.Definition
    let environment: QueryEnvironment
    let settings: StreamingSettings
    let cancellation: QueryRun.Cancellation
    let client: TopicClient
    let output: TriggerOutput
    let kafka: KafkaSources
    var location: CheckpointLocation?
    /// The log starts at the first use of its cluster.
    var embedded: (log: EmbeddedLog, cluster: SparkCluster)?
    private let relation: Relation
    private let context: ScanContext
    private var plan: CompiledQuery?

    /// - Parameter earlier: The draft that has found the checkpoint, and that this one replaces.
    init(
        _ definition: StreamingQuery.Definition, _ environment: QueryEnvironment,
        _ state: Monitor<StreamingQuery.State>, replacing earlier: QueryDraft? = nil
    ) throws(SparkError) {
        let (written, querySettings, options) = definition
        self.definition = definition
        self.environment = environment
        settings = try StreamingSettings(options.configuration)
        cancellation = QueryRun.Cancellation(state)
        client = TopicClient(
            environment.cluster, timeout: Self.timeout, isCancelled: cancellation.isDue)
        output = try TriggerOutput(
            options.sink, of: written, settings: querySettings, in: environment, client: client)

        var streaming = querySettings
        streaming.isBounded = false
        streaming.outputMode = querySettings.outputMode ?? .append
        relation = output.dashboard?.panel.relation ?? written
        context = ScanContext(
            settings: streaming, environment: environment,
            provenance: options.origin.map { QueryProvenance(origin: $0, relation: written) },
            isCancelled: cancellation.isDue)
        kafka = try KafkaSources(of: relation, context)

        embedded = earlier?.embedded
        location = if let earlier { earlier.location } else { try findCheckpoint() }
        do { try chooseClusters() } catch { throw SparkError(running: error) }
    }

    /// Plans the query, unless that has been done.
    func compiled() throws(SparkError) -> CompiledQuery {
        if let plan { return plan }

        let compiled = try CompiledQuery(
            relation, context, panel: output.dashboard?.panel, kafka: kafka,
            columns: output.columns)
        plan = compiled
        return compiled
    }

    /// The draft with the settings and the optimizer passes of its checkpoint.
    func pinned(by redefine: StreamingQuery.Redefinition) throws(SparkError) -> QueryDraft {
        guard let location, let claim = try storedClaim(at: location) else { return self }

        let warn = environment.cluster.warn
        let pins =
            claim.pins
            ?? claim.migratedPins(of: relation, context.settings, name: location.name, warn: warn)
        if !pins.passes.contains(.watermarkFilters) {
            warn(
                "the checkpoint \(location.name) pins a plan in which filtered rows advance the "
                    + "watermark; for Spark's rules, use a new checkpointLocation")
        }

        let redefined = try redefine(pins.settings, claim.isANSI ?? true)
        guard redefined != nil || pins.passes != context.settings.streamPlanning.passes else {
            return self
        }

        var next = redefined ?? definition
        next.settings.streamPlanning.passes = pins.passes
        for table in plan?.streams ?? [] { table.source.close() }
        plan = nil
        if redefined != nil { output.external?.close() }
        return try QueryDraft(next, environment, cancellation.state, replacing: self)
    }

    /// Closes a draft that does not become a run.
    /// - Returns: the error for the program.
    func abandon(after error: SparkError) -> SparkError {
        for table in plan?.streams ?? [] { table.source.close() }
        output.external?.close()
        embedded?.cluster.close()
        embedded?.log.close()
        return embedded?.log.failure ?? error
    }

    /// Nil for a new checkpoint, and for a damaged one, which the run reports when it opens it.
    func storedClaim(at location: CheckpointLocation) throws(SparkError) -> QueryClaim? {
        guard !location.isNewDirectory else { return nil }

        do {
            let values = try client.newestValues(of: location.topics.triggers)
            return values[Checkpoint.claimKey].flatMap { try? QueryClaim.read($0) }
        } catch let error as ClientError {
            throw Checkpoint.explain(error, location, client)
        } catch { throw SparkError(running: error) }
    }
}
