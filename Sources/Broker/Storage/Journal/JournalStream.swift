internal import MillraceBase
internal import Synchronization

/// One open log's access to the journal. Safe on any thread.
final class JournalStream: Sendable {
    /// How a staged append is journaled, after it is written to its segment.
    struct Target: Sendable {
        let stream: JournalStream
        let segment: Offset
        /// The end of the log's synced records, once this append is durable.
        let syncedEnd: Offset

        func add(_ bytes: UnsafeRawBufferPointer, at position: Int64) {
            let place = JournalEntry.Place(segment: segment, position: position)
            let frame = stream.add(.append, at: place, bytes) {
                $0.syncedEnd = max($0.syncedEnd, syncedEnd)
            }
            stream.lastAppend.store(frame, ordering: .releasing)
        }
    }

    let journal: Journal
    private let name: String
    private let topic: TopicID
    private let lastAppend = Atomic<UInt64>(0)
    private let isClosed = Atomic<Bool>(false)

    init(_ journal: Journal, name: String, topic: TopicID) {
        self.journal = journal
        self.name = name
        self.topic = topic
    }

    /// The frame of the last append.
    var lastFrame: UInt64 { lastAppend.load(ordering: .acquiring) }

    /// Nil if the journal has no entry of this log.
    var state: JournaledLog? { journal.state(of: name).flatMap { $0.topic == topic ? $0 : nil } }

    /// Queues an entry, and returns its frame.
    @discardableResult
    func add(
        _ kind: JournalEntry.Kind, at place: JournalEntry.Place = .init(),
        _ bytes: UnsafeRawBufferPointer = .init(start: nil, count: 0),
        change: (inout JournaledLog) -> Void = { _ in }
    ) -> UInt64 {
        journal.add(for: name) { known in
            guard !isClosed.load(ordering: .relaxed) else { return nil }
            var log = known.flatMap { $0.topic == topic ? $0 : nil } ?? JournaledLog(topic: topic)
            change(&log)
            return JournalEntry(kind: kind, name: name, log: log, place: place, bytes: bytes)
        }
    }

    /// Drops later entries, such as those of a write in flight: the name may get another log.
    func close() { isClosed.store(true, ordering: .relaxed) }
}
