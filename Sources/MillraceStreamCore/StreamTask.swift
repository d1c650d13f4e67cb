package import MillraceBase
package import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRecords
package import MillraceStreams

/// All operators of a job over the partitions of one lane. Gets fetched batches, gives the records
/// of a transaction; no clock, no thread, no socket.
///
/// Partition *p* of any topic belongs to lane *p mod lanes*, and a key to the lane that its hash
/// names. What is moved to this lane itself never leaves it.
package final class StreamTask {
    package let plan: Plan
    package let lane: Int32
    package let lanes: Int32
    /// What it reads besides its own shuffle.
    package let partitions: [NamedPartition]
    private let topicIDs: [String: String]
    private let topics: JobTopics
    private let wiring: Wiring
    /// Source operators by topic.
    private let readers: [String: [Int]]
    /// Operators behind a shuffle, by label.
    private let owners: [String: Int]
    private let labels: [String]
    private(set) var times: [Int: TimeLine] = [:]
    private let chunk = RecordChunk()
    /// Elements that are moved.
    private let side = RecordChunk()
    private let contexts = CodecContexts()

    private var positions: [NamedPartition: Position] = [:]
    /// Partitions of which the state knows other ones, of deleted topics with the same names.
    package private(set) var renewed: [NamedPartition] = []
    /// Partitions that were read since the last `flush`.
    private var touched: Set<NamedPartition> = []
    private var reading: NamedPartition?
    /// Partitions that were silent for long: others do not wait for their time.
    package var idle: Set<NamedPartition> = []
    /// Clocks that records of these topics come to without a shuffle, and how many have.
    private let clocks: [(node: Int, topics: Set<String>, seen: UnsafeMutablePointer<Int>)]
    /// Partitions that were read to their end, of which a clock has seen nothing.
    package private(set) var unseen: Set<Unseen> = []
    /// Those of which that has long been so: others do not wait for their time.
    package var overlooked: Set<Unseen> = []
    /// A larger fetch is one of a partition that catches up.
    private static let currentBytesMax = 256 << 10
    /// When the state was last written, by whatever life.
    package private(set) var stateTime = Timestamp.none
    /// Bad records since the last `flush`.
    private var bad: [BadRecord] = []
    /// What the last `flush` has made, besides what operators have written.
    private var ended: [ProducerRecord] = []
    private static let recordsAtATime = 1000
    /// Why nothing of this batch may be committed.
    package private(set) var failure: BadRecord?
    package private(set) var counts = Counts()
    /// Whether there should be a commit soon, though nothing may come.
    package private(set) var wantsCommit = false
    /// Whether the state says whose it is.
    private var isStateNamed = false
    /// Elements that came to operators through topics.
    private var received: [Int: Int] = [:]
    /// The time of the last record of each partition.
    package private(set) var lastTimes: [NamedPartition: Timestamp] = [:]

    /// A partition that has records, and a clock that gets none of them, as behind a filter.
    package struct Unseen: Hashable, Sendable {
        let clock: Int
        let partition: NamedPartition
    }

    /// What it has done since it was made.
    package struct Counts: Equatable, Sendable {
        package var recordsIn = 0
        package var recordsOut = 0
        package var bad = 0
        package var late = 0
    }

    /// - Parameters:
    ///   - topicIDs: of the topics that it reads, where they have one.
    ///   - seed: of what operators draw. Only tests use one twice.
    package init(
        _ plan: Plan, lane: Int32, lanes: Int32, partitions: [NamedPartition],
        topicIDs: [String: String] = [:], seed: UInt64 = 0
    ) {
        (self.plan, self.lane, self.lanes) = (plan, lane, lanes)
        (self.partitions, self.topicIDs) = (partitions.sorted(), topicIDs)
        topics = JobTopics(plan.job)
        wiring = Wiring(
            lane: Int(lane), partitions: partitions.count, timedSources: plan.timedSources,
            seed: seed)
        // The last operator first: each finds those that it calls already there.
        for node in plan.nodes.reversed() { node.install(wiring) }
        var readers: [String: [Int]] = [:]
        var owners: [String: Int] = [:]
        for node in plan.nodes {
            if node.role == .source, let topic = node.topic {
                readers[topic, default: []].append(node.id)
            }
            if node.shuffled != nil { owners[plan.label(of: node.id)] = node.id }
        }
        (self.readers, self.owners) = (readers, owners)
        clocks = plan.nodes.filter { $0.role == .eventTime }.map { [wiring] clock in
            let topics = plan.sources(of: clock.id).compactMap { plan.nodes[$0].topic }
            return (clock.id, Set(topics), wiring.counter(clock.id))
        }
        labels = plan.nodes.map { plan.label(of: $0.id) }
        for node in owners.values {
            times[node] = TimeLine(plan, node: node, lanes: lanes, partitions: self.partitions)
        }
        wiring.onReject = { [unowned self] in reject($0, $1) }
    }

    // MARK: reading

    /// Where to go on in a partition; nil: it was never read.
    package func position(of partition: NamedPartition) -> Offset? {
        positions[partition].map { Offset($0.offset) }
    }

    /// The leader epochs stored with the positions.
    var leaderEpochs: [NamedPartition: LeaderEpoch] {
        positions.compactMapValues { $0.leaderEpoch.map { LeaderEpoch($0) } }
    }

    /// A partition is read from here on, though nothing has come yet: what goes meanwhile is
    /// missed.
    package func begin(_ partition: NamedPartition, at offset: Offset) {
        positions[partition, default: Position(offset: 0)].offset = offset.rawValue
        touched.insert(partition)
    }

    /// Whether the state does not say yet where a partition begins.
    package var hasBegun: Bool { !touched.isEmpty }

    /// Runs a batch of one of its partitions through the operators.
    /// - Throws: `.refused(.corruptMessage)`: they are damaged.
    package func read(_ fetched: FetchedRecords) throws(ClientError) {
        let partition = fetched.partition
        reading = partition
        defer { reading = nil }
        if partition.topic == topics.shuffle {
            try forEachChunk(of: fetched) { [self] in receive() }
        } else {
            wiring.partition.pointee = partitions.firstIndex(of: partition) ?? 0
            let nodes = readers[partition.topic] ?? []
            let seen = clocks.map(\.seen.pointee)
            try forEachChunk(of: fetched) { [self] in
                counts.recordsIn += chunk.count
                for node in nodes {
                    received[node, default: 0] += chunk.count
                    wiring.sources[node]?(chunk.records)
                }
                if let last = chunk.all.last { lastTimes[partition] = Timestamp(last.time) }
            }
            noteUnseen(fetched, since: seen)
        }
        positions[partition, default: Position(offset: 0)].offset = fetched.next.rawValue
        positions[partition]?.leaderEpoch =
            fetched.leaderEpoch == .none ? nil : fetched.leaderEpoch.rawValue
        touched.insert(partition)
    }

    private func noteUnseen(_ fetched: FetchedRecords, since before: [Int]) {
        // While it catches up, what comes next may be of any time.
        let left = fetched.readableEnd - fetched.next
        let isCurrent =
            left <= 0
            || left <= fetched.next - fetched.from && fetched.bytes.count < Self.currentBytesMax
        for (clock, before) in zip(clocks, before)
        where clock.topics.contains(fetched.partition.topic) {
            let place = Unseen(clock: clock.node, partition: fetched.partition)
            if isCurrent, clock.seen.pointee == before {
                unseen.insert(place)
            } else {
                unseen.remove(place)
                overlooked.remove(place)
            }
        }
    }

    private func forEachChunk(
        of fetched: FetchedRecords, _ body: () -> Void
    ) throws(ClientError) {
        do throws(RecordsError) {
            try chunk.read(fetched, contexts: contexts, body)
        } catch {
            // The disk that they came from may be ill, and another replica lead soon.
            throw .refused(.corruptMessage, "records of \(fetched.partition): \(error)")
        }
    }

    /// Gives elements that other lanes have moved here to their operators.
    private func receive() {
        var target: Int?
        var label = ""
        for record in chunk.all {
            guard let (key, own) = LaneKey.split(record) else { continue }
            if key.name != label {
                deliver(to: target)
                (label, target) = (key.name, owners[key.name])
            }
            guard key.kind == .moved else {
                if let target, let time = LaneKey.time(record) {
                    _ = times[target]?.note(time, of: key.slice)
                }
                continue
            }
            if side.isFull { deliver(to: target) }
            side.append(own, at: .none)
        }
        deliver(to: target)
    }

    private func deliver(to node: Int?) {
        if let node, side.count > 0 {
            received[node, default: 0] += side.count
            wiring.sources[node]?(side.records)
        }
        side.removeAll()
    }

    private func reject(_ node: Int, _ error: any Error) {
        var record = BadRecord(node: plan.nodes[node].kind, cause: "\(error)")
        if let reading, reading.topic != topics.shuffle, let (raw, offset) = chunk.current {
            record.place = BadRecord.Place(partition: reading, offset: offset)
            record.key = raw.keyBytes.map { Array($0) }
            record.value = raw.valueBytes.map { Array($0) }
        }
        counts.bad += 1
        // What became of several records cannot be put aside as one.
        if plan.badRecords == .stop || record.place == nil {
            if failure == nil { failure = record }
        } else {
            bad.append(record)
        }
    }

    // MARK: ending a batch

    /// Ends a batch: each operator hands on what it has gathered.
    /// - Returns: whether there is anything for a transaction to write.
    package func flush() -> Bool {
        awake()
        var records: [ProducerRecord] = []
        for node in plan.nodes {
            if node.shuffled != nil {
                move(to: node.id, into: &records)
                advance(node.id, into: &records)
            }
            wiring.flushes[node.id]?()
        }
        let results = wiring.outputs.reduce(0) { $0 + $1.records.count }
        counts.recordsOut += results
        writePositions(into: &records)
        records += bad.map { $0.letter(to: topics.errors) }
        bad = []
        counts.late = wiring.lateCount.pointee
        let isEmpty =
            records.isEmpty && results == 0 && wiring.changes.values.allSatisfy { $0.count == 0 }
        if !isEmpty, !isStateNamed {
            isStateNamed = true
            let key = LaneKey(kind: .plan, name: "", slice: 0).bytes()
            records.append(state(key, Array(plan.fingerprint.utf8)))
        }
        ended = records
        return !isEmpty
    }

    /// Marks where another life begins in the state's log. It is no state: who restores passes over
    /// it, and without a value it goes in time.
    package var claim: ProducerRecord {
        state(LaneKey(kind: .moved, name: "", slice: 0).bytes(), nil)
    }

    /// Hands out all that the transaction is to write, once, and some records at a time: as such
    /// they take many times the memory that they do here.
    package func takeRecords(_ body: ([ProducerRecord]) -> Void) {
        body(ended)
        ended = []
        var some: [ProducerRecord] = []
        some.reserveCapacity(Self.recordsAtATime)
        func add(_ record: ProducerRecord) {
            some.append(record)
            guard some.count == Self.recordsAtATime else { return }
            body(some)
            some.removeAll(keepingCapacity: true)
        }
        for (topic, written) in wiring.outputs {
            written.forEach { record, _ in
                add(
                    ProducerRecord(
                        topic: topic, key: record.keyBytes.map { Array($0) },
                        value: record.valueBytes.map { Array($0) },
                        timestamp: Timestamp(record.time)))
            }
            written.removeAll()
        }
        for (name, written) in wiring.changes.sorted(by: { $0.key < $1.key }) {
            written.forEach { record, slice in
                let key = LaneKey(kind: .state, name: name, slice: slice)
                add(state(key.bytes(record.keyBytes), record.valueBytes.map { Array($0) }))
            }
            written.removeAll()
        }
        body(some)
    }

    /// After the silence of all lanes no partition counts as silent: what was sent to all comes to
    /// one of them first.
    private func awake() {
        let isAwake = times.values.contains { line in
            line.isAwoken || line.isSilent && time(of: line) < TimeLine.silent
        }
        guard isAwake else { return }
        // Those that had records meanwhile are as they were.
        unseen = unseen.filter { [idle] in !idle.contains($0.partition) }
        (idle, overlooked) = ([], [])
        for node in times.keys { times[node]?.isAwoken = false }
    }

    /// Whether time stands for lanes that may have something after the silence of all.
    package var isAwaiting: Bool { times.values.contains(where: \.isAwaiting) }

    /// Whether other lanes wait for this one's time.
    package var tellsTime: Bool { lanes > 1 && !times.isEmpty }

    /// The state is old: who was silent then need not be any more.
    package func doubtSilence() { for node in times.keys { times[node]?.doubtSilence() } }

    /// They have told nothing.
    package func awaitNoLonger() { for node in times.keys { times[node]?.awaitNoLonger() } }

    /// What was flushed is committed, or was found committed.
    /// - Throws: what a function of the job has thrown; the lane begins anew.
    package func committed() throws { wantsCommit = try wiring.tellCommitted() }

    func made(by node: Int) -> Int {
        guard plan.nodes[node].role != .source else { return received(by: node) }
        return wiring.made[node]?.pointee ?? 0
    }
    func received(by node: Int) -> Int { received[node] ?? 0 }
    var stateCount: Int { wiring.stores.values.reduce(0) { $0 + $1.count() } }

    /// Gives elements to the lanes that own their keys; its own ones go on at once.
    private func move(to node: Int, into records: inout [ProducerRecord]) {
        guard let written = wiring.shuffles[node] else { return }
        let label = labels[node]
        if let writer = plan.nodes[node].shuffled {
            wiring.counter(writer).pointee += written.count
        }
        written.forEach { record, slice in
            let key = UnsafeRawBufferPointer(start: record.key, count: Int(record.keyCount))
            let owner = lanes == 1 ? 0 : Hashes.partition(forKey: key, count: lanes)
            guard owner == lane else {
                let moved = LaneKey(kind: .moved, name: label, slice: slice)
                records.append(
                    ProducerRecord(
                        topic: topics.shuffle, partition: owner, key: moved.bytes(record.keyBytes),
                        value: record.valueBytes.map { Array($0) }))
                return
            }
            var element = record
            element.time = slice
            if side.isFull { deliver(to: node) }
            side.append(element, at: .none)
        }
        deliver(to: node)
        written.removeAll()
    }

    /// How far this lane has come for an operator.
    private func time(of line: TimeLine) -> Int64 {
        line.time(wiring.clocks) { clock, index in
            let partition = partitions[index]
            return idle.contains(partition)
                || !overlooked.isEmpty
                    && overlooked.contains(Unseen(clock: clock, partition: partition))
        }
    }

    /// Moves an operator's time on, and tells the other lanes of this one's.
    private func advance(_ node: Int, into records: inout [ProducerRecord]) {
        guard var line = times[node] else { return }
        let time = time(of: line)
        if line.note(time, of: Int64(lane)) {
            let key = LaneKey(kind: .time, name: line.label, slice: Int64(lane)).bytes()
            for other in 0..<lanes where other != lane {
                records.append(
                    ProducerRecord(
                        topic: topics.shuffle, partition: other, key: key,
                        value: LaneKey.bytes(of: time)))
            }
        }
        // That was this lane's own word.
        line.isAwoken = false
        line.advance()
        for (slice, time) in line.takeChanges() {
            let key = LaneKey(kind: .time, name: line.label, slice: slice).bytes()
            records.append(state(key, LaneKey.bytes(of: time)))
        }
        wiring.arrival(node).pointee = line.arrival
        times[node] = line
    }

    private func writePositions(into records: inout [ProducerRecord]) {
        for partition in touched.sorted() {
            guard var position = positions[partition] else { continue }
            if let index = partitions.firstIndex(of: partition) {
                for (clock, marks) in wiring.clocks
                where plan.nodes[clock].shuffled == nil && marks[index] != .min {
                    position.times[labels[clock]] = marks[index]
                }
            }
            position.topicID = topicIDs[partition.topic]
            positions[partition] = position
            let key = LaneKey(
                kind: .position, name: partition.topic, slice: Int64(partition.index))
            do { records.append(state(key.bytes(), try StateCoding.bytes(of: position))) } catch {
                // Without it the lane would begin anew: nothing of this batch may be committed.
                failure = BadRecord(node: "the checkpoint of \(partition)", cause: "\(error)")
            }
        }
        touched = []
    }

    private func state(_ key: [UInt8], _ value: [UInt8]?) -> ProducerRecord {
        ProducerRecord(topic: topics.state, partition: lane, key: key, value: value)
    }

    /// All time passes, as far as this lane's sources tell it.
    package func endTime() {
        for (clock, marks) in wiring.clocks where plan.nodes[clock].shuffled == nil {
            for index in partitions.indices { marks[index] = Timestamp.farthest }
        }
    }

    /// Where the batch ends in each partition that it has read: for people and tools.
    package var offsets: [NamedPartition: CommittedOffset] {
        var offsets: [NamedPartition: CommittedOffset] = [:]
        for partition in touched where partition.topic != topics.shuffle {
            guard let position = positions[partition] else { continue }
            offsets[partition] = CommittedOffset(offset: Offset(position.offset))
        }
        return offsets
    }

    // MARK: state

    /// Takes up a batch of the lane's state, from its beginning on.
    /// - Throws: `.settings`: it is another plan's; `.malformed`: it is none.
    package func restore(_ fetched: FetchedRecords) throws(ClientError) {
        var problem: String?
        var other: String?
        try forEachChunk(of: fetched) { [self] in
            for record in chunk.all where problem == nil {
                guard let (key, own) = LaneKey.split(record) else {
                    problem = "found a record key that this job did not write"
                    continue
                }
                // A life that only began there says nothing of the others.
                if key.kind != .moved { stateTime = max(stateTime, Timestamp(record.time)) }
                if key.kind == .plan {
                    isStateNamed = true
                    let name = String(decoding: own.valueBytes ?? noBytes, as: UTF8.self)
                    other = name == plan.fingerprint ? nil : name
                    continue
                }
                do { try restore(key, own) } catch { problem = "\(key.name): \(error)" }
            }
        }
        if let other {
            throw .settings(JobClaim.isOfAnotherPlan(plan.job, other, not: plan.fingerprint))
        }
        if let problem {
            throw .malformed("cannot restore the state from \(fetched.partition): \(problem)")
        }
    }

    private func restore(_ key: LaneKey, _ record: RawRecord) throws {
        switch key.kind {
        case .state:
            let bytes = record.keyBytes ?? noBytes
            try wiring.stores[key.name]?.restore(key.slice, KeyBytes(bytes), record)
        case .position:
            guard let value = record.valueBytes, let index = Int32(exactly: key.slice) else {
                return
            }
            positions[NamedPartition(key.name, index)] = try StateCoding.position(value)
        case .time:
            guard let node = owners[key.name], let time = LaneKey.time(record) else { return }
            times[node]?.restore(time, slice: key.slice)
        case .moved, .plan: break
        }
    }

    /// All of the state has come.
    package func settle() {
        renewed = positions.filter { partition, position in
            guard let id = position.topicID, let now = topicIDs[partition.topic] else {
                return false
            }
            return id != now
        }.keys.sorted()
        for partition in renewed { positions[partition] = nil }
        for (clock, marks) in wiring.clocks where plan.nodes[clock].shuffled == nil {
            let label = labels[clock]
            for (index, partition) in partitions.enumerated() {
                marks[index] = positions[partition]?.times[label] ?? .min
            }
        }
        for (node, line) in times { wiring.arrival(node).pointee = line.arrival }
        for store in wiring.stores.values { store.settle() }
    }
}
