public import MillraceBase

/// Names a batch that `foreachBatch` has handed out: whoever gets one again can tell.
public struct BatchID: Hashable, Codable, Sendable, CustomStringConvertible {
    /// Drawn at random for each state that numbers batches, as each begins at 1. Nil: an older
    /// version has begun the state, and drew none.
    public var origin: UInt64?
    /// Which part of the job has made it.
    public var lane: Int
    /// In the lane's order, from 1 on without gaps.
    public var number: Int64
    /// `origin-lane-number`, the origin in hexadecimal; without one `lane-number`.
    public var description: String {
        let name = "\(lane)-\(number)"
        return origin.map { "\(String($0, radix: 16))-\(name)" } ?? name
    }

    @inlinable
    package init(origin: UInt64?, lane: Int, number: Int64) {
        (self.origin, self.lane, self.number) = (origin, lane, number)
    }
}

extension DataStream where Element: Codable & SendableMetatype {
    /// Hands elements to a function that writes them elsewhere, to a database for example. They are
    /// committed before: whatever dies, the function gets each of them.
    ///
    /// It may get a batch twice if a process dies while it runs; then with the same elements in the
    /// same order and with the same id. Who writes the id in the same transaction as the elements,
    /// and passes over what is there, has each of them once. What the function throws is logged,
    /// and the batch is tried again after growing pauses; meanwhile the lane waits.
    ///
    /// ```swift
    /// sales.foreachBatch { sales, id in
    ///     try database.insert(sales, unlessKnown: "\(id)")
    /// }
    /// ```
    @inlinable
    public func foreachBatch(
        name: String? = nil, _ body: @escaping @Sendable ([Element], BatchID) throws -> Void
    ) {
        let (input, id) = (node, job.nextID)
        let state = name ?? "\(job.origin(of: input)).foreachBatch"
        let schemas = [
            StateSchema(state, layout: .lane, value: Element.self),
            StateSchema("\(state)/origin", layout: .lane),
        ]
        job.add(
            "foreachBatch", state: state, inputs: [input], types: "\(Element.self)", role: .sink,
            schemas: schemas
        ) { wiring in
            let batches = HeldBatches<Element>(
                changes: wiring.changeLog(state), origins: wiring.changeLog("\(state)/origin"),
                newOrigin: wiring.draw())
            wiring.listen(to: input) { (element: inout Element, _: Timestamp) in
                batches.gathered.append(element)
            }
            wiring.onFlush(id) { batches.flush { wiring.reject(id, $0) } }
            wiring.addStore(
                state, count: { batches.held.count },
                restore: { number, key, record in try batches.restore(number, key, record) },
                settle: {})
            // A state of its own: older versions pass over it.
            wiring.addStore(
                "\(state)/origin", count: { 0 },
                restore: { _, _, record in
                    guard let bytes = record.valueBytes else { return }
                    batches.origin = try batches.reader.read(UInt64.self, from: bytes)
                }, settle: {})
            let lane = wiring.lane
            wiring.onCommitted {
                try batches.handOut {
                    try body($0, BatchID(origin: batches.origin, lane: lane, number: $1))
                }
                return batches.hasNews
            }
        }
    }
}

/// Elements between their commit and the end of the function that gets them.
public final class HeldBatches<Element: Codable> {
    /// Since the last commit.
    @usableFromInline var gathered: [Element] = []
    /// By the batch's number, and by place.
    @usableFromInline var held: [Int64: [Int64: Element]] = [:]
    /// What the function has had and the change log still holds: numbers and counts.
    @usableFromInline var done: [(number: Int64, count: Int64)] = []
    @usableFromInline var last: Int64 = 0
    /// Of the batches' ids. Nil: there is no batch yet, or an older version has made the first one.
    @usableFromInline var origin: UInt64?
    /// For the first batch.
    @usableFromInline let newOrigin: UInt64
    @usableFromInline let changes: WrittenRecords
    /// The change log of `origin`.
    @usableFromInline let origins: WrittenRecords
    @usableFromInline let writer = JSONWriter()
    @usableFromInline let reader = JSONReader()

    @inlinable
    init(changes: WrittenRecords, origins: WrittenRecords, newOrigin: UInt64) {
        (self.changes, self.origins, self.newOrigin) = (changes, origins, newOrigin)
    }

    /// Whether the change log should hear of something, though no element may come.
    @inlinable var hasNews: Bool { !done.isEmpty }

    @inlinable
    func flush(_ refuse: (any Error) -> Void) {
        for (number, count) in done {
            for place in 0..<count { append(place, nil, number) }
        }
        done = []
        guard !gathered.isEmpty else { return }
        last += 1
        var batch: [Int64: Element] = [:]
        for element in gathered {
            do {
                writer.reset()
                try writer.encode(element)
                let place = Int64(batch.count)
                writer.withBytes { append(place, $0, last) }
                batch[place] = element
            } catch { refuse(error) }
        }
        gathered = []
        held[last] = batch
        // Numbers go on where they were even if nothing is held.
        append(-1, withUnsafeBytes(of: last.bigEndian) { Array($0) }, 0)
        guard last == 1 else { return }
        do {
            writer.reset()
            try writer.encode(newOrigin)
            writer.withBytes { origins.append(nil, $0, .none) }
            origin = newOrigin
        } catch { refuse(error) }
    }

    @inlinable
    func append(_ place: Int64, _ value: [UInt8], _ number: Int64) {
        value.withUnsafeBufferPointer { append(place, $0, number) }
    }

    @inlinable
    func append(_ place: Int64, _ value: UnsafeBufferPointer<UInt8>?, _ number: Int64) {
        withUnsafeBytes(of: place.bigEndian) {
            let key = KeyBytes($0.assumingMemoryBound(to: UInt8.self))
            changes.append(key, value, .none, slice: number)
        }
    }

    @inlinable
    func restore(_ number: Int64, _ key: KeyBytes, _ record: RawRecord) throws {
        func integer(_ bytes: UnsafeBufferPointer<UInt8>) throws -> Int64 {
            guard bytes.count == 8 else { throw StateError.wrongKey("batch index") }
            return Int64(bigEndian: UnsafeRawBufferPointer(bytes).loadUnaligned(as: Int64.self))
        }
        let place = try integer(key.bytes)
        guard place >= 0 else {
            last = try record.valueBytes.map(integer) ?? 0
            return
        }
        held[number, default: [:]][place] = try record.valueBytes.map {
            try reader.read(Element.self, from: $0)
        }
        if held[number]?.isEmpty == true { held[number] = nil }
    }

    /// Hands out what is committed.
    @inlinable
    func handOut(_ body: ([Element], Int64) throws -> Void) throws {
        for number in held.keys.sorted() {
            guard let batch = held[number] else { continue }
            try body(batch.sorted { $0.key < $1.key }.map(\.value), number)
            held[number] = nil
            done.append((number, Int64(batch.count)))
        }
    }
}
