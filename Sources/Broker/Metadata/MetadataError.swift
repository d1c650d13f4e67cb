package import MillraceBase

/// Why records of the metadata log cannot be replayed: the log is damaged, or newer than this node.
package enum MetadataError: Error, Hashable, Sendable {
    /// A record's bytes cannot be read.
    case undecodable(CodecError)
    /// A record speaks of something that is not there.
    case inconsistent(String)
    /// A record cannot be written.
    case unwritable(CodecError)
    /// The cluster works at a level of a feature that this version does not know.
    case newer(feature: String, level: Int16, known: Int16)
}

extension MetadataError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .undecodable(let error): "cannot decode a metadata record: \(error)"
        case .inconsistent(let text): text
        case .unwritable(let error): "cannot encode a metadata record: \(error)"
        case .newer(let feature, let level, let known):
            "the cluster uses \(feature) \(level), but this version of Millrace supports at most "
                + "\(known): install the version that the other nodes run"
        }
    }
}
