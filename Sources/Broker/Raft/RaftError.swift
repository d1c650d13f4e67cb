package import MillraceBase
package import MillraceRecords

/// Why files of the metadata log cannot be used.
package enum RaftError: Error, Hashable, Sendable {
    /// `quorum-state` is not what a node of this or an earlier version writes.
    case invalidQuorumState(String)
    /// A snapshot has no header or footer, or its batches do not follow each other.
    case invalidSnapshot(String)
    /// A batch that lies before the log's end is damaged.
    case corrupt(RecordsError)
    /// A record or control record cannot be read or written.
    case codec(CodecError)
    /// The log does not begin where the snapshot ends, or has a gap.
    case gap(expected: Offset, found: Offset)
}

extension RaftError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .invalidQuorumState(let reason): "invalid quorum state: \(reason)"
        case .invalidSnapshot(let reason): "invalid metadata snapshot: \(reason)"
        case .corrupt(let error): "corrupt metadata batch: \(error)"
        case .codec(let error): "cannot decode or encode a metadata record: \(error)"
        case .gap(let expected, let found):
            "gap in the metadata log: expected offset \(expected.rawValue), found \(found.rawValue)"
        }
    }
}
