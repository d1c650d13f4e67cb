internal import MillraceNet
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage
internal import SQLValues
internal import SparkPlans
internal import SparkWire

/// How a compiled query came from an analysis, so that an executor can compile it too.
struct QueryProvenance {
    let origin: PlanOrigin
    /// What the server has made of the DataFrame.
    var relation: Relation
    /// For a batch query: the planner's result for `relation`, and the part of it that runs.
    var planned: (root: Relation, part: Relation)?
    var pushdown: StorePushdown.Outcome?
}

/// What a query needs besides its plan.
struct QueryTask: StatusRecord {
    /// A sink whose operators or records are in the lanes.
    enum Sink: Codable {
        case kafka(options: [String: String], isTransactional: Bool, batchBytes: Int)
        case dashboard(panel: String, options: [String: String])
    }

    /// Nil for a batch query.
    var outputMode: String?
    /// The position of a batch query's `RowOrder.Need` in `orders`.
    var order: Int?
    var columns: [Int]?
    var sink: Sink?
    /// Set if the processes exchange their results before they write them.
    var route: WriteRoute?
    var state: StateHome?
    var lanes = 1
    var fingerprint = ""
    /// Set if the query is a stage of an RDD.
    var stage: StageTasks.Definition?
    var planning: StreamPlanning?
    /// Set for a batch query.
    var pushdown: StorePushdown.Outcome?

    static let orders: [RowOrder.Need] = [.none, .loose, .rows, .groups, .all, .oneLane]
}

/// The body of `.prepare`.
enum DefinitionField: Int, ProtoField {
    case task = 1
    case recipe, relation, part, module
    /// The only field for a `ProcessTeam`: its task, or the type of the rows that it writes.
    case team, writtenType
}

extension QueryProvenance {
    /// - Returns: nil if an executor could not arrive at the same plan.
    func definition(of compiled: CompiledQuery, _ task: QueryTask) throws -> [UInt8]? {
        var own = compiled.query.settings
        var recorded = origin.settings
        var task = task
        own.isBounded = false
        own.outputMode = nil
        recorded.isBounded = false
        recorded.outputMode = nil
        task.planning = own.streamPlanning
        recorded.streamPlanning = own.streamPlanning
        guard own == recorded, let sketch = RelationSketch(over: origin.roots).encode(relation)
        else { return nil }
        var message = MessageWriter<DefinitionField>()
        if let planned {
            guard let part = RelationSketch(over: [planned.root]).encode(planned.part) else {
                return nil
            }
            message.add(.part, bytes: part)
            task.pushdown = pushdown
        }
        task.fingerprint = compiled.fingerprint
        message.add(.task, bytes: try task.json)
        message.add(.recipe, bytes: origin.encoded)
        message.add(.relation, bytes: sketch)
        for (name, content) in try origin.modules() {
            message.add(.module, key: name, value: content)
        }
        return message.bytes
    }
}

extension CompiledQuery {
    /// Equal in two processes that run the same operators.
    var fingerprint: String {
        let relations = PlanGraph(query.outputs.map(\.relation)).relations
        let parts =
            [query.explanation] + relations.map { "\($0.types)" }
            + plan.nodes.map { "\($0.inputs) \($0.topic ?? "") \($0.exchange.map(\.route))" }
        return SHA256Digest.of(Array(parts.joined(separator: "\n").utf8))
    }
}

/// The body of `.prepared`.
struct PreparedResponse: Codable {
    /// For each lane, the changelog offset of the local copy, or 0.
    var copies: [Int64] = []
    /// Why the executor has another plan.
    var refusal: String?
}

/// The body of `.begin`.
struct BeginCommand: Codable {
    var wallTime: Int64
    /// Nil for a batch query.
    var times: TriggerTimes?
    /// An executor keeps its results once they have this size, to write them itself.
    var holdsFrom: Int?
}

/// The body of `.ranges`.
struct RangesCommand: Codable {
    struct Range: Codable {
        var topic: String
        var partition: Int32
        var start: Int64
        var end: Int64
    }

    var lane: Int
    /// An index into `CompiledQuery.sources`.
    var source: Int
    var ranges: [Range]
}

/// The body of `.loaded` and `.reported`.
struct ExecutorReport: Codable {
    /// The load of each of the executor's lanes, in lane order.
    var loads: [LaneLoad]
    /// The rows that its lanes have read from each virtual topic in this attempt.
    var rowCounts: [String: Int] = [:]
    var tally: TriggerTally?
    var observations: [PartialObservation] = []
    var warnings: [String] = []
    /// The rows of this trigger that it writes to Kafka itself.
    var outputRows = 0
    /// The results that it has kept.
    var heldRows = 0
    var heldBytes = 0
    /// The size of what it will write; nil if it needs no part in the commit.
    var writtenBytes: Int?
    /// The broadcasts of a stage that it must be sent.
    var missingBroadcasts: [Int]?
    /// The inputs of a stage of which it holds a part.
    var heldSets: [Int]?
}
