/// What a job does, while it is being said: topics, and operators on the streams of their records.
///
/// It lives on the thread that builds it and is not `Sendable`: so no operator's function can
/// capture it, nor a stream made from it.
public final class Job {
    /// The job's name: its group's, and the beginning of its internal topics'.
    public let name: String
    /// What becomes of records of which no element can be made, or which a function refuses.
    public var badRecords = BadRecords.stop
    /// What happens when records are gone that the job has not read: by retention, or deleted.
    public var lostRecords = LostRecords.stop
    /// Continues the sinks that are ahead of the job's topics, with the value in their error.
    public var acceptRepeatedRows: String?
    /// How long a partition may have no records before watermarks stop waiting for it. With nil
    /// they always wait, so an empty partition keeps all windows open.
    public var idleTimeout: Duration? = .seconds(30)
    /// Whether the watermark follows the wall clock while all partitions are idle. This closes the
    /// last windows without further input; records that arrive for them afterwards are late.
    public var advanceWhenIdle = false
    /// Where lanes keep their state.
    public var state = StateStorage.memory
    /// How many unread bytes a connector's journal or outbox may hold before its writer pauses.
    public var connectorBacklogBytes = 1 << 30
    /// The values given with `--param key=value`.
    public let parameters: JobParameters
    package var connectors: PlannedConnectors
    package var panels: [PlannedPanel] = []
    package var migrations: [StateMigration] = []
    package var startingPoints: [String: StartingPoint] = [:]
    /// Topics that all lanes read to their end before the job first reads any other topic.
    @usableFromInline package var tableTopics: Set<String> = []
    /// How many shuffles a table's rows pass before the one that takes them to their join.
    package var tableShuffles = 0
    package var updatePaths: [Manifest.UpdatePath] = []
    /// The nodes whose elements stay valid until they are replaced, such as the rows of a table.
    @usableFromInline package var tableNodes: Set<Int> = []
    package var capture = CaptureNotes()
    /// Whether sources are named after something else, so that a new name does not ask to read
    /// their input again.
    package var namesSourcesImplicitly = false
    /// Whether records go to the errors topic if a watermark that the job has not declared makes
    /// them late. This is for jobs that have no `late` streams.
    package var keepsLateRecords = false
    package var vocabulary = Vocabulary.swift
    package var registry: RegistryAccess?
    package private(set) var warnings: [String] = []
    package private(set) var nodes: [Node] = []
    package private(set) var problems: [String] = []

    package init(name: String, parameters: JobParameters = JobParameters()) {
        (self.name, self.parameters) = (name, parameters)
        connectors = PlannedConnectors(job: name)
    }

    /// The number that the next operator gets.
    @usableFromInline package var nextID: Int { nodes.count }

    @usableFromInline
    package func add(
        _ kind: String, _ details: String = "", state: String? = nil, topic: String? = nil,
        inputs: [Int] = [], shuffled: Int? = nil, types: String = "", role: Node.Role = .plain,
        schemas: [StateSchema] = [], install: @escaping @Sendable (Wiring) -> Void
    ) {
        nodes.append(
            Node(
                id: nodes.count, kind: kind, details: details, state: state, topic: topic,
                inputs: inputs, shuffled: shuffled, types: types, role: role, exchange: [],
                schemas: schemas, install: install))
    }

    /// Adds an operator that gets elements through the exchange. `install` calls `Wiring.receive`.
    /// - Parameters:
    ///   - exchange: its inputs. Within a batch, an earlier input's elements are delivered first.
    ///   - inputs: nodes whose elements it also listens to without a shuffle.
    @usableFromInline
    package func addKeyed(
        _ kind: String, _ details: String = "", state: String, topic: String? = nil,
        exchange: [ExchangeInput], inputs: [Int] = [], types: String, role: Node.Role = .plain,
        schemas: [StateSchema], install: @escaping @Sendable (Wiring) -> Void
    ) {
        let backlog = StateSchema(StateSchema.backlogName(of: state), layout: .lane)
        nodes.append(
            Node(
                id: nodes.count, kind: kind, details: details, state: state, topic: topic,
                inputs: inputs, shuffled: exchange.first?.writer, types: types, role: role,
                exchange: exchange, schemas: schemas + [backlog], install: install))
    }

    /// Adds a warning that `plan`, the job's log and `job describe` show.
    @usableFromInline
    package func warn(_ text: String) { if !warnings.contains(text) { warnings.append(text) } }

    /// The plan is refused, and this says why.
    @usableFromInline package func refuse(_ problem: String) { problems.append(problem) }

    /// The topics that a node's elements come from, for default names.
    @usableFromInline
    package func origin(of node: Int) -> String {
        var names: Set<String> = []
        var open = [node]
        var seen: Set<Int> = []
        while let next = open.popLast() {
            guard seen.insert(next).inserted else { continue }
            if nodes[next].role == .source, let topic = nodes[next].topic {
                names.insert(connectors.stableName(of: topic))
            }
            open += nodes[next].inputs
            open += nodes[next].writers
        }
        return names.sorted().joined(separator: "+")
    }
}

/// What becomes of a bad record.
public enum BadRecords: Hashable, Sendable {
    /// The job stops before it commits anything of the record's batch, and says which one it was.
    case stop
    /// The record goes to `NAME.errors` as it is, its cause and its place in headers.
    case deadLetter
}

/// What happens when a topic has lost records before the job has read them.
public enum LostRecords: Hashable, Sendable {
    /// The job stops and says where.
    case stop
    /// The job goes on with the first record that is left. They are logged and counted.
    case skip
}

/// One operator. What outlives a build of the job are `state` and `topic`; `id` does not.
public struct Node: Sendable {
    /// What an operator has to do with time.
    @usableFromInline
    package enum Role: Sendable {
        case plain
        /// Reads a topic; its records' own time is the clock of what follows.
        case source
        /// Takes the time from the element: a clock.
        case eventTime
        /// Gives elements the lane's wall time: a clock.
        case processingTime
        /// Hands results to the world outside.
        case sink
        /// Looks at the clock before it.
        case timed
        /// Ends windows as time passes in all lanes; a clock of its own.
        case window
    }

    /// Its place in the plan.
    public let id: Int
    /// The operator's name in the API.
    public let kind: String
    /// Its parameters, as text.
    public let details: String
    /// The name of what it keeps.
    public let state: String?
    /// The topic that it reads or writes.
    public let topic: String?
    /// The operators that call it.
    public let inputs: [Int]
    /// The operator that writes its elements to the lanes that own their keys.
    public let shuffled: Int?
    /// The types of its state or its elements.
    public let types: String
    package let role: Role
    /// The inputs of an operator that `Job.addKeyed` added.
    package let exchange: [ExchangeInput]
    package let schemas: [StateSchema]
    package let install: @Sendable (Wiring) -> Void

    /// The operators that send it elements through the shuffle.
    package var writers: [Int] {
        exchange.isEmpty ? shuffled.map { [$0] } ?? [] : exchange.map(\.writer)
    }

    /// The writers that its watermark waits for.
    package var timeWriters: [Int] {
        exchange.isEmpty ? writers : exchange.filter(\.holdsTime).map(\.writer)
    }
}
