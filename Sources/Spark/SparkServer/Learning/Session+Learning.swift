internal import LaneHost
internal import SQLLanguage
internal import SparkConnectors
internal import SparkKernels
internal import SparkML
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

extension TrainingLimits {
    init(_ resources: ResourceSettings, _ checkCancellation: @escaping @Sendable () throws -> Void)
    {
        self.init(memoryBytes: resources.memoryBytes, checkCancellation: checkCancellation) {
            count, body in
            LaneThreads(threads: min(count, resources.threadCount)).run(count, isLarge: true, body)
        }
    }
}

extension Relation {
    fileprivate var keepsRowsInLane: Bool {
        switch kind {
        case .scan, .values, .project, .filter, .tableFunction: true
        default: false
        }
    }
}

extension Session: LearningSession {
    var trainingLimits: TrainingLimits {
        let isCancelled = RequestScope.current?.isCancelled
        return TrainingLimits(querySettings.resources) {
            if isCancelled?() == true { throw Operation.cancelled }
        }
    }

    var queryEnvironment: QueryEnvironment { server.queries }
    var resources: ResourceSettings { querySettings.resources }
    var fileSession: FileSession { data.fileSession }

    func table(of relation: ProtoMessage<Proto.Relation>) throws(SparkError) -> PlanTable {
        guard server.options.job?.processes != nil else { return try planner.table(of: relation) }
        return try planner.table(of: try frame(of: relation))
    }

    func table(of frame: DataFrame) throws(SparkError) -> PlanTable { try planner.table(of: frame) }

    func rows(of frame: DataFrame) throws(SparkError) -> StoredRows {
        // Executors cannot repeat the analysis that has added a stage's kernels. After a shuffle,
        // the order of the rows, and so a model, would depend on the number of processes.
        let origin = RequestScope.current?.origin
        defer { RequestScope.current?.origin = origin }
        if let origin,
            !PlanGraph([frame.relation]).relations.allSatisfy(\.keepsRowsInLane)
                || RelationSketch(over: origin.roots).encode(frame.relation) == nil
        {
            RequestScope.current?.origin = nil
        }
        return try data.rows(of: frame, order: .rows)
    }

    func frame(storing rows: StoredRows, schema: [SparkField]) -> DataFrame {
        server.rows.add(rows).frame(schema)
    }

    func keepInputs(of frame: DataFrame) -> any Sendable { server.rows.leases(of: frame.relation) }

    func didWrite(below path: String) {
        server.refreshPersisted { FileTable.isRead(by: $0, below: path) }
    }
}
