internal import SQLEngine
internal import SQLLanguage
internal import SparkPlans
internal import SparkWire

/// The Kafka sources of a query. They are known before it is planned.
struct KafkaSources {
    /// In the order in which the relation reads them.
    private(set) var all: [KafkaSource] = []
    /// Equal tables share a source.
    private(set) var byTable: [TableDefinition: KafkaSource] = [:]

    init(of relation: Relation, _ context: ScanContext) throws(SparkError) {
        for table in relation.scannedTables
        where SparkConnector(table) == .kafka && byTable[table] == nil {
            // The static side of a streaming query runs as a batch query of its own.
            guard table.isStream != context.settings.isBounded else { continue }

            let options = try KafkaSourceOptions(table)
            let client = try TopicClient(
                for: options.all, settings: context.settings, in: context.environment,
                isCancelled: context.isCancelled)
            let source = KafkaSource(options, number: all.count, client: client)
            context.environment.review(source.options.all, known: KafkaSourceOptions.known)
            byTable[table] = source
            all.append(source)
        }
    }
}
