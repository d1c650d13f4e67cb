internal import MillraceBase
internal import MillraceStreams

/// What the keys of a job's internal records say: whose they are, and which.
struct LaneKey: Equatable {
    enum Kind: UInt8 {
        /// What an operator keeps of a key.
        case state = 0
        /// An element for an operator in another lane.
        case moved = 1
        /// How far a source partition was read.
        case position = 2
        /// How far time has come in a lane, for an operator.
        case time = 3
        /// Whose state it is: the fingerprint of the plan.
        case plan = 4
        /// Several elements for one input of an operator in another lane.
        case block = 5
    }

    var kind: Kind
    /// The operator's label, or a topic.
    var name: String
    /// Of time; a lane; a partition.
    var slice: Int64

    /// The key's bytes, behind which the element's own key lies.
    func bytes(_ key: UnsafeBufferPointer<UInt8>? = nil) -> [UInt8] {
        var name = name
        return name.withUTF8 { text in
            let size = 11 + text.count + (key?.count ?? 0)
            return Array(unsafeUninitializedCapacity: size) { bytes, count in
                let length = UInt16(truncatingIfNeeded: text.count)
                bytes[0] = kind.rawValue
                (bytes[1], bytes[2]) = (UInt8(length >> 8), UInt8(length & 0xFF))
                _ = bytes[3...].update(fromContentsOf: text)
                withUnsafeBytes(of: slice.bigEndian) {
                    _ = bytes[(3 + text.count)...].update(fromContentsOf: $0)
                }
                if let key { _ = bytes[(11 + text.count)...].update(fromContentsOf: key) }
                count = size
            }
        }
    }

    /// Takes a record's key apart.
    /// - Parameter likelyName: is reused if the key has it, which saves an allocation.
    /// - Returns: the record with the element's own key, and with the slice as its time; nil if the
    ///   key is none of ours.
    static func split(_ record: RawRecord, likelyName: String = "") -> (LaneKey, RawRecord)? {
        guard let bytes = record.keyBytes, bytes.count >= 11, let kind = Kind(rawValue: bytes[0])
        else { return nil }
        let length = Int(bytes[1]) << 8 | Int(bytes[2])
        guard bytes.count >= 11 + length else { return nil }
        let text = Bytes(rebasing: bytes[3..<3 + length])
        var name = likelyName
        if name.withUTF8({ compareBytes($0, text) }) != 0 {
            name = String(decoding: text, as: UTF8.self)
        }
        let slice = Int64(
            bigEndian: UnsafeRawBufferPointer(bytes).loadUnaligned(
                fromByteOffset: 3 + length, as: Int64.self))
        var own = record
        own.key = record.key.map { $0 + 11 + length }
        own.keyCount -= Int32(11 + length)
        own.time = slice
        return (LaneKey(kind: kind, name: name, slice: slice), own)
    }

    /// A time as a record's value.
    static func bytes(of time: Int64) -> [UInt8] {
        withUnsafeBytes(of: time.bigEndian) { Array($0) }
    }

    static func time(_ record: RawRecord) -> Int64? {
        guard let value = record.valueBytes, value.count == 8 else { return nil }
        return Int64(
            bigEndian: UnsafeRawBufferPointer(value).loadUnaligned(as: Int64.self))
    }
}

/// The start of the keys of one operator's records. It is encoded again only for another slice.
struct KeyPrefix {
    private var key: LaneKey
    private var encoded: [UInt8] = []

    init(kind: LaneKey.Kind, name: String) { key = LaneKey(kind: kind, name: name, slice: 0) }

    mutating func bytes(slice: Int64) -> [UInt8] {
        if slice != key.slice || encoded.isEmpty {
            key.slice = slice
            encoded = key.bytes()
        }
        return encoded
    }
}

/// Of a key or a value that has none.
var noBytes: UnsafeBufferPointer<UInt8> { UnsafeBufferPointer(start: nil, count: 0) }

/// Positions as records' values.
enum StateCoding {
    static func bytes(of position: Position) throws -> [UInt8] {
        let writer = JSONWriter()
        try writer.encode(position)
        return writer.withBytes { Array($0) }
    }

    static func position(_ bytes: UnsafeBufferPointer<UInt8>) throws -> Position {
        try JSONReader().read(Position.self, from: bytes)
    }
}
