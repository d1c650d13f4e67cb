internal import MillraceBase

/// What the journal knows about a log.
struct JournaledLog: Hashable, Sendable {
    var topic: TopicID
    /// All records before this offset are on the disk, so damage before it is a loss.
    var syncedEnd = Offset.zero
    /// Whether the log acknowledges records that it has not synced.
    var isUnsynced = false
}

/// One change of a log. Every entry also has the log's state after the change.
struct JournalEntry {
    enum Kind: UInt8 {
        /// Only the state has changed.
        case state
        /// The bytes were written at the place.
        case append
        /// Earlier appends at or after the place are void.
        case cut
        /// Earlier appends before the place are void, because their segments are synced.
        case release
        /// The log's directory was renamed, so all earlier entries are void.
        case remove
    }

    /// A position in a log's files.
    struct Place: Comparable, Sendable {
        var segment = Offset.zero
        var position: Int64 = 0

        static func < (left: Place, right: Place) -> Bool {
            (left.segment, left.position) < (right.segment, right.position)
        }
    }

    var kind: Kind
    /// The log's directory, such as `topic-0`.
    var name: String
    var log: JournaledLog
    var place = Place()
    var bytes = UnsafeRawBufferPointer(start: nil, count: 0)

    func write(to writer: inout ByteWriter) {
        writer.writeInteger(kind.rawValue)
        writer.writeInteger(UInt16(name.utf8.count))
        writer.writeText(name)
        writer.writeUuid(log.topic.uuid)
        writer.writeInteger(log.syncedEnd.rawValue)
        writer.writeBool(log.isUnsynced)
        writer.writeInteger(place.segment.rawValue)
        writer.writeInteger(place.position)
        writer.writeInteger(UInt32(bytes.count))
        writer.writeBytes(bytes)
    }

    /// The entries of a frame, which refer to its memory. Returns nil if they are malformed.
    static func all(in body: UnsafeRawBufferPointer) -> [JournalEntry]? {
        var reader = ByteReader(body)
        reader.memoryLeft = .max
        var entries: [JournalEntry] = []
        while !reader.isAtEnd {
            guard let entry = try? read(from: &reader) else { return nil }
            entries.append(entry)
        }
        return entries
    }

    private static func read(from reader: inout ByteReader) throws(CodecError) -> JournalEntry? {
        guard let kind = Kind(rawValue: try reader.readUInt8()) else { return nil }
        let name = try reader.readText(Int(try reader.readUInt16()))
        let log = JournaledLog(
            topic: TopicID(try reader.readUuid()), syncedEnd: Offset(try reader.readInt64()),
            isUnsynced: try reader.readBool())
        let place = Place(segment: Offset(try reader.readInt64()), position: try reader.readInt64())
        let bytes = try reader.readSlice(Int(try reader.readUInt32()))
        return JournalEntry(kind: kind, name: name, log: log, place: place, bytes: bytes)
    }
}
