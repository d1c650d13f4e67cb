package import SQLLanguage
internal import SparkPlans
package import SparkWire

/// A table of `spark.read` that can apply filters and a limit itself.
package protocol FilteringSource: BatchSource {
    /// Is called once for each query, and applies to all later readers.
    /// - Parameter isRead: False for `explain`.
    func push(_ request: StoreRequest, isRead: Bool) throws -> StoreResponse
}

/// The sources that have received the requests of one batch query.
package final class StoreScans {
    private(set) var sources: [TableDefinition: any BatchSource] = [:]
    private var responses: [TableDefinition: StoreResponse] = [:]

    func pushdown(_ context: ScanContext, isRead: Bool = true) -> StorePushdown {
        let measured = context.measured.flatMap { $0.isLarge ? $0.statistics(of:) : nil }
        return StorePushdown(time: context.time, measure: measured) { [self] table, request in
            var source = context.measured?.takeSource(of: table)
            if source == nil { source = try context.environment.sources.batch(table, context) }
            sources[table] = source
            do {
                responses[table] = try (source as? any FilteringSource)?
                    .push(request, isRead: isRead)
            } catch { throw SparkError(running: error) }
            return responses[table]?.decided ?? []
        }
    }

    /// The plan of a batch query, with what each store applies.
    package static func explanation(
        of relation: Relation, _ context: ScanContext
    ) throws(SparkError) -> String {
        var context = context
        context.measured = MeasuredTables(of: relation, context)
        let scans = StoreScans()
        let pushdown = scans.pushdown(context, isRead: false)
        let plan = try pushdown.plan(relation, settings: context.settings)
        try pushdown.offerToFiles(of: plan.outputs[0].relation, settings: context.settings)
        return plan.explanationWithSources(pushed: scans.responses.mapValues(\.summary))
    }
}
