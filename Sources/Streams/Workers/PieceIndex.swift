package import MillraceBase

/// The offsets of the pieces in the executables topic. It lets a download skip the executables of
/// other jobs, so a worker reads each piece at most twice.
package struct PieceIndex: Sendable {
    /// By hash and position in the executable: the offset of the newest piece.
    private var offsets: [String: [Int: Offset]] = [:]
    /// The first offset that has not been read; nil if nothing has been read.
    package private(set) var next: Offset?

    package init() {}

    /// Splits a key of the form `HASH/POSITION`.
    package static func piece(key: [UInt8]?) -> (hash: String, position: Int)? {
        let parts = (key ?? []).split(
            separator: UInt8(ascii: "/"), maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, let position = Int(String(decoding: parts[1], as: UTF8.self))
        else { return nil }
        return (String(decoding: parts[0], as: UTF8.self), position)
    }

    /// Records the next record of the topic.
    package mutating func add(key: [UInt8]?, at offset: Offset, isTombstone: Bool) {
        next = Offset(offset.rawValue &+ 1)
        guard let (hash, position) = Self.piece(key: key) else { return }
        offsets[hash, default: [:]][position] = isTombstone ? nil : offset
        if offsets[hash]?.isEmpty == true { offsets[hash] = nil }
    }

    /// The offsets between which the known pieces of an executable lie.
    package func range(of hash: String) -> ClosedRange<Offset>? {
        guard let known = offsets[hash]?.values, let first = known.min(), let last = known.max()
        else { return nil }
        return first...last
    }
}
