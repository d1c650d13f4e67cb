internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore
internal import SQLValues

/// Writes an executor's part of each trigger in the driver's transaction: the changelogs of its
/// lanes, and its partitions of the Kafka sink.
final class ExecutorWriter {
    let sink: KafkaSink?
    private var isSinkTransactional: Bool { sink?.isTransactional == true }
    private let states: LaneStates?
    /// It lives for one attempt, so no record of a failed write can reach a later transaction.
    private var borrower: Producer?
    private var rowCount = 0
    /// The trigger's records, until it is committed. The driver can ask for them again.
    private var sealed: (changes: [StoredRows], output: StoredRows?) = ([], nil)
    private var markers: CopyMarkers?
    /// Where the last write ended in the changelog of each lane with a local copy.
    private var copyOffsets: [Int32: Int64] = [:]

    init(_ task: QueryTask, fields: [SQLField], states: LaneStates?, _ context: ScanContext) throws
    {
        self.states = states
        guard case .kafka(let options, let isTransactional, let bytes) = task.sink else {
            sink = nil
            return
        }
        let client = try TopicClient(
            for: options, settings: context.settings, in: context.environment,
            isCancelled: context.isCancelled)
        sink = try KafkaSink(fields, options: options, in: context.environment, client: client)
        sink?.producerOptions.batchBytes = bytes
        sink?.isTransactional = isTransactional
    }

    deinit { if let borrower { Task.detached { await borrower.close() } } }

    /// Requests the metadata of the topics. Records that must wait for it would be copied.
    func prepare() throws {
        guard let states else { return }
        let producer = try open(as: states.home.job, states.client)
        borrower = producer
        let output = isSinkTransactional ? sink?.topic : nil
        for case let topic? in [states.home.hasState ? states.home.topic : nil, output] {
            let nothing = RecordRun(to: NamedPartition(topic, 0), owner: 0)
            try wait(unless: states.client.isCancelled) { try await producer.enqueue(nothing) }
        }
    }

    func add(_ rows: StoredRows) throws {
        rowCount += rows.count
        try sink?.add(rows)
        if !isSinkTransactional { try sink?.sendPending() }
    }

    /// Ends the trigger's records.
    /// - Returns: as in `ExecutorReport`.
    func seal(_ query: QueryLanes) throws -> (outputRows: Int, writtenBytes: Int?) {
        defer { rowCount = 0 }
        sealed = (
            try states?.changes.take() ?? [], isSinkTransactional ? try sink?.takePending() : nil
        )
        markers = states.map { states in
            CopyMarkers(of: query.driven, in: states.home.topic) { sealed.changes[$0].count > 0 }
        }
        let hasRecords =
            rowCount > 0 || sealed.changes.contains { $0.count > 0 }
            || markers?.records.isEmpty == false
        let bytes = sealed.changes.sum(of: \.byteCount) + (sealed.output?.byteCount ?? 0)
        return (rowCount, hasRecords ? bytes : nil)
    }

    /// Returns when the brokers have all records.
    func write(_ loan: TransactionLoan?) throws {
        if !isSinkTransactional { try sink?.flush() }
        guard let loan, let states, let markers, let producer = borrower else { return }
        let client = states.client

        try wait(unless: client.isCancelled) { try await producer.borrow(loan) }
        if let output = sealed.output { try sink?.send(output, with: producer) }
        try StateChanges.send(sealed.changes, to: states.home.topic, with: producer, for: client)

        let offsets = try wait(unless: client.watchingWrite()) { [records = markers.records] in
            let results = try await producer.send(records)
            // This fails with the first error of any record.
            try await producer.commitTransaction()
            return try results.map { try $0.get().offset.rawValue }
        }
        copyOffsets = markers.offsets(in: offsets)
    }

    private func open(as id: String, _ client: TopicClient) throws -> Producer {
        let options = sink?.producerOptions ?? .ofState
        var settings = options.settings
        settings.transactionalID = id
        let connection = try options.connection(to: client.cluster)
        return try wait { [settings] in try await Producer.openIdle(connection, settings) }
    }

    func didCommit(_ query: QueryLanes) throws {
        sealed = ([], nil)
        try states?.storeCopies(of: query, offsets: copyOffsets)
    }
}
