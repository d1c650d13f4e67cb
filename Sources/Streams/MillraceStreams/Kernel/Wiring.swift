public import MillraceBase

/// What an operator hands its elements to. Time is the element's event time.
///
/// `inout` although nobody may change the element: an address needs no conversion between generic
/// and concrete code, where a plain parameter costs a thunk and often a retain at every operator.
public typealias Receive<Element: ~Escapable> = (inout Element, Timestamp) -> Void

/// Joins the operators of a job into one task: each is a closure that calls the next. Made once a
/// task; lives on its thread.
public final class Wiring {
    /// Closures must not pass through an array or a generic function: each passage wraps them once
    /// more. They lie in a holder and are taken out of it directly.
    @usableFromInline
    package final class Listener<Element: ~Escapable> {
        @usableFromInline let receive: Receive<Element>
        @inlinable init(_ receive: @escaping Receive<Element>) { self.receive = receive }
    }

    /// A state that comes back from its change log.
    package struct Store {
        /// Applies consecutive changelog records of one slice. A nil value deletes its key.
        package let restore: (_ slice: Int64, RestoredRecords) throws -> Void
        /// What was restored is no change.
        package let settle: () -> Void
        /// How many keys it has.
        package let count: () -> Int
    }

    @usableFromInline package var listeners: [Int: [AnyObject]] = [:]
    package private(set) var sources: [Int: (borrowing Records) -> Void] = [:]
    package private(set) var stores: [String: Store] = [:]
    package private(set) var changes: [String: WrittenRecords] = [:]
    package internal(set) var outputs: [TopicWriter] = []
    /// By the operator that gets them.
    package private(set) var shuffles: [Int: WrittenRecords] = [:]
    package private(set) var flushes: [Int: () -> Void] = [:]
    /// Called when a batch is committed; they say whether they want another commit.
    private var committed: [() throws -> Bool] = []
    /// How many elements each operator has handed on.
    package private(set) var made: [Int: UnsafeMutablePointer<Int>] = [:]
    /// Which part of the job this is.
    @usableFromInline package let lane: Int
    /// The `countByValue` operators of texts, by their input node.
    var textCounters: [Int: UnsafeMutablePointer<TextCounter>] = [:]
    private var cells: [() -> Void] = []
    let partitions: Int
    private let timedSources: Set<Int>
    private var random: SeededGenerator
    /// What became of records that no element could be made of, or that a function refused.
    package var onReject: (_ node: Int, any Error) -> Void = { _, _ in }

    /// Receives the subject of an operator that drops it as late, although the job has not declared
    /// the watermark that made it so.
    package var onUndeclaredLateness: (_ node: Int, _ rows: Int) -> Void = { _, _ in }
    /// Receives errors after which the batch must not be committed.
    package var onFailure: (_ node: Int, any Error) -> Void = { _, _ in }
    /// Conditions that the job's author should know about, each once.
    package private(set) var warnings: [String] = []
    /// Each returns warnings that may cease to apply, such as about a field that no record has had.
    package var conditions: [() -> [String]] = []
    package var vocabulary = Vocabulary.swift
    package var captureRun = CaptureRun()
    /// Each returns whether a captured table has passed on the whole snapshot of the latest resync.
    package var snapshotChecks: [() -> Bool] = []
    package var prerequisites: [any Prerequisite] = []
    /// Nil in a `JobTest`.
    package var registry: RegistryAccess?
    @usableFromInline package var hasRegistry: Bool { registry != nil }
    /// The position and headers of the source record that is being read.
    package var sourceDetails: () -> RecordDetails = { .none }
    /// The origin of the source record that is being read.
    package var sourceOrigin: () -> Origin = { .none }
    /// The shuffled or buffered element that is being processed, for dead letters and origins.
    @usableFromInline package let subject: UnsafeMutablePointer<ExchangeElement?>
    /// The key whose aggregated result is being handed on, for dead letters.
    @usableFromInline package let resultKey: UnsafeMutablePointer<KeyBytes?>
    /// By the sending node.
    package internal(set) var senders: [Int: ExchangeSender] = [:]
    package internal(set) var receivers: [Int: ExchangeReceiver] = [:]
    /// The iterating operators, by node.
    package internal(set) var peers: [Int: PeerChannel] = [:]
    /// Called once, when all stores are restored.
    package var afterRestore: [() -> Void] = []
    /// Called when the records of one fetch are read, so that a source can pass on what it has
    /// collected while `partition` still applies.
    package var afterRead: [() -> Void] = []
    /// What the operators of a library share within this lane.
    package var attachment: AnyObject?
    /// The number of lanes of the job.
    @usableFromInline package var laneCount = 1
    /// Opens a store's part of the local copy; nil if the job's state is in memory.
    package var openStoredEntries: ((_ name: String, _ slice: Int64) -> StoredEntries)?
    /// Set in a driven lane, whose operators spill when memory is full.
    package var memory: LaneMemory?
    /// Whether the changes of `stateStores` are logged.
    package var logsChanges = true
    package internal(set) var stateStores: [String: StateStore] = [:]
    /// What operators do when bounded input or a trigger has ended, by node. Each returns whether
    /// it has work left; see `TriggerDriver`.
    package var finishers: [Int: () -> Bool] = [:]
    /// The stores that read from the local copy.
    package internal(set) var diskStores: Set<String> = []
    package internal(set) var evictions: [(_ cacheBytes: Int) -> Void] = []
    package internal(set) var pendingKeys: [() -> Int] = []
    /// Each returns the size of the records that an operator will write at the end of the batch.
    var pendingBytes: [() -> Int] = []
    /// What is left of this transaction's work budget.
    @usableFromInline package let budget: UnsafeMutablePointer<Int>
    /// The lane's clock in Unix milliseconds. It is constant during a batch and never goes back.
    @usableFromInline package let wallTime: UnsafeMutablePointer<Int64>
    /// The earliest wall time at which an operator needs a batch.
    package var wakeTime = Int64.max

    /// How far event time has come for the element that is being handed on.
    @usableFromInline package let now: UnsafeMutablePointer<Int64>
    /// Which of the task's source partitions is being read; their count for other elements.
    @usableFromInline package let partition: UnsafeMutablePointer<Int>
    /// How far time has come in each clock, by source partition.
    package private(set) var clocks: [Int: UnsafeMutablePointer<Int64>] = [:]
    /// How far time has come in all lanes, for an operator behind a shuffle.
    package private(set) var arrivals: [Int: UnsafeMutablePointer<Int64>] = [:]
    /// Records that came after all their windows had closed.
    @usableFromInline package let lateCount: UnsafeMutablePointer<Int>

    /// - Parameters:
    ///   - lane: which part of the job it is.
    ///   - partitions: how many the task reads.
    ///   - timedSources: sources whose records' own time is asked for.
    ///   - seed: of what operators draw.
    package init(lane: Int, partitions: Int, timedSources: Set<Int>, seed: UInt64) {
        (self.lane, self.partitions) = (lane, partitions)
        self.timedSources = timedSources
        random = SeededGenerator(seed: seed)
        now = .allocate(capacity: 1)
        now.initialize(to: .min)
        partition = .allocate(capacity: 1)
        partition.initialize(to: 0)
        lateCount = .allocate(capacity: 1)
        lateCount.initialize(to: 0)
        subject = .allocate(capacity: 1)
        subject.initialize(to: nil)
        resultKey = .allocate(capacity: 1)
        resultKey.initialize(to: nil)
        budget = .allocate(capacity: 1)
        budget.initialize(to: Self.workBudget)
        wallTime = .allocate(capacity: 1)
        wallTime.initialize(to: 0)
    }

    deinit {
        for free in cells { free() }
        for marks in clocks.values { marks.deallocate() }
        for mark in arrivals.values { mark.deallocate() }
        for count in made.values { count.deallocate() }
        now.deallocate()
        partition.deallocate()
        lateCount.deallocate()
        subject.deallocate()
        resultKey.deallocate()
        budget.deallocate()
        wallTime.deallocate()
    }

    /// Releases the operators. Their closures refer to the wiring, so it is not freed before.
    package func disconnect() {
        (listeners, sources, stores, flushes, committed) = ([:], [:], [:], [:], [])
        (senders, receivers, evictions, pendingKeys) = ([:], [:], [], [])
        (peers, afterRestore, afterRead, attachment) = ([:], [], [], nil)
        (onReject, onFailure) = ({ _, _ in }, { _, _ in })
        onUndeclaredLateness = { _, _ in }
        (sourceOrigin, openStoredEntries, textCounters) = ({ .none }, nil, [:])
        (conditions, pendingBytes, prerequisites, snapshotChecks) = ([], [], [], [])
        (stateStores, finishers) = ([:], [:])
        memory?.disconnect()
        let frees = cells
        cells = []
        for free in frees { free() }
    }

    // MARK: from operator to operator

    @inlinable
    package func listen<Element: ~Escapable>(to node: Int, _ receive: @escaping Receive<Element>) {
        listeners[node, default: []].append(Listener(receive))
    }

    /// What an operator calls with each element that it makes.
    @inlinable
    package func output<Element: ~Escapable>(
        of node: Int, _: Element.Type = Element.self
    ) -> Receive<Element> {
        let all = listeners[node] ?? []
        if all.count == 1 { return unsafeDowncast(all[0], to: Listener<Element>.self).receive }
        return { element, time in
            for next in all {
                unsafeDowncast(next, to: Listener<Element>.self).receive(&element, time)
            }
        }
    }

    /// The same for a source. Where its records' own time is asked for, it keeps the clock.
    @inlinable
    package func sourceOutput<Element: ~Escapable>(
        of node: Int, _: Element.Type = Element.self
    ) -> Receive<Element> {
        let output: Receive<Element> = output(of: node)
        guard isTimed(node) else { return output }
        let (marks, now, partition) = (clock(node), self.now, self.partition)
        return { element, time in
            let mark = marks + partition.pointee
            now.pointee = mark.pointee
            output(&element, time)
            if time.rawValue > mark.pointee { mark.pointee = time.rawValue }
        }
    }

    @usableFromInline package func isTimed(_ source: Int) -> Bool { timedSources.contains(source) }

    @usableFromInline
    package func source(_ node: Int, _ read: @escaping (borrowing Records) -> Void) {
        sources[node] = read
    }

    /// Called before a commit, after the same of all operators before it: hands on what was only
    /// gathered.
    @usableFromInline
    package func onFlush(_ node: Int, _ body: @escaping () -> Void) { flushes[node] = body }

    /// Called when what was flushed is committed, and when it is found committed after a restart.
    /// - Parameter body: returns whether there should be another commit soon. If it throws, the
    ///   lane begins anew and it is called again.
    @usableFromInline
    package func onCommitted(_ body: @escaping () throws -> Bool) { committed.append(body) }

    /// - Returns: whether there should be another commit soon.
    package func tellCommitted() throws -> Bool {
        var wantsMore = false
        for body in committed where try body() { wantsMore = true }
        return wantsMore
    }

    @usableFromInline
    package func reject(_ node: Int, _ error: any Error) { onReject(node, error) }

    /// Stops the lane whatever `job.badRecords` says: state could not be encoded or decoded.
    @usableFromInline
    package func fail(_ node: Int, _ error: any Error) { onFailure(node, error) }

    /// Reports a condition in the job's log and status. Repeated texts are ignored.
    @usableFromInline
    package func warn(_ text: String) {
        let text = vocabulary.translate(text)
        if warnings.count < 20, !warnings.contains(text) { warnings.append(text) }
    }

    /// The warnings of `conditions` that apply now.
    package var currentConditions: [String] { Array(conditions.flatMap { $0() }.prefix(20)) }

    // MARK: what operators keep

    /// A random number, for what must differ from state to state.
    @usableFromInline package func draw() -> UInt64 { random.next() }

    /// A variable for an operator's closures: a captured `var` would cost a run-time check at each
    /// use.
    @inlinable
    package func cell<Value>(_ initial: Value) -> UnsafeMutablePointer<Value> {
        let cell = UnsafeMutablePointer<Value>.allocate(capacity: 1)
        cell.initialize(to: initial)
        keep {
            cell.deinitialize(count: 1)
            cell.deallocate()
        }
        return cell
    }
    @usableFromInline package func keep(_ free: @escaping () -> Void) { cells.append(free) }

    /// Counts what an operator hands on.
    @usableFromInline
    package func counter(_ node: Int) -> UnsafeMutablePointer<Int> {
        if let count = made[node] { return count }
        let count = UnsafeMutablePointer<Int>.allocate(capacity: 1)
        count.initialize(to: 0)
        made[node] = count
        return count
    }

    /// The marks of an operator that tells time, one for each source partition and one for elements
    /// that come from a shuffle.
    @usableFromInline
    package func clock(_ node: Int) -> UnsafeMutablePointer<Int64> {
        if let marks = clocks[node] { return marks }
        let marks = UnsafeMutablePointer<Int64>.allocate(capacity: partitions + 1)
        marks.initialize(repeating: .min, count: partitions + 1)
        clocks[node] = marks
        return marks
    }

    /// How far time has come in all lanes that write to an operator.
    @usableFromInline
    package func arrival(_ node: Int) -> UnsafeMutablePointer<Int64> {
        if let mark = arrivals[node] { return mark }
        let mark = UnsafeMutablePointer<Int64>.allocate(capacity: 1)
        mark.initialize(to: .min)
        arrivals[node] = mark
        return mark
    }

    // MARK: what leaves

    /// Records for the lanes that own their keys; operator `node` gets them there.
    @usableFromInline
    package func shuffle(to node: Int) -> WrittenRecords {
        let records = WrittenRecords()
        shuffles[node] = records
        return records
    }

    @usableFromInline
    package func changeLog(_ state: String) -> WrittenRecords {
        let records = changes[state] ?? WrittenRecords()
        changes[state] = records
        return records
    }

    @usableFromInline
    package func addStore(
        _ name: String, count: @escaping () -> Int,
        restore: @escaping (_ slice: Int64, _ key: KeyBytes, RawRecord) throws -> Void,
        settle: @escaping () -> Void
    ) {
        addStore(
            name, count: count,
            restoreAll: { slice, run in
                for (key, record) in zip(run.keys, run.records) { try restore(slice, key, record) }
            }, settle: settle)
    }

    @usableFromInline
    package func addStore(
        _ name: String, count: @escaping () -> Int,
        restoreAll: @escaping (_ slice: Int64, RestoredRecords) throws -> Void,
        settle: @escaping () -> Void
    ) { stores[name] = Store(restore: restoreAll, settle: settle, count: count) }

    /// A table whose changes go to the change log with each commit and come back from it.
    @inlinable
    package func store<Value: Codable>(
        _ name: String, of node: Int, _: Value.Type = Value.self
    ) -> KeyedTable<Value> {
        let (table, codec) = (KeyedTable<Value>(), StateCodec<Value>())
        addStore(
            name, count: { table.count },
            restoreAll: { _, run in
                try table.withPrefetching(run.keys) { position in
                    guard let bytes = run.records[position].valueBytes else { return }
                    table.restore(run.keys[position], value: try codec.decode(bytes))
                }
            }, settle: {})
        return table
    }

    /// Writes a table's touched entries to the changelog and resets their marks.
    @inlinable
    package func log<Value: Codable>(
        _ table: KeyedTable<Value>, to changes: WrittenRecords, by codec: StateCodec<Value>,
        of node: Int, slice: Int64 = 0
    ) {
        table.takeTouched { key, value in
            do { changes.append(key, try codec.encode(value), .none, slice: slice) } catch {
                fail(node, error)
            }
        }
    }
}
