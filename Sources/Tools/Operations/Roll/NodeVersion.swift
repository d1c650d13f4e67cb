package import MillraceProtocol

/// The version that a running node reports to `cluster roll`.
package enum NodeVersion: Equatable, Sendable, CustomStringConvertible {
    case reported(String)
    /// A node that is down, a dedicated controller, or Kafka.
    case unknown

    package init(_ status: NodeStatus?) {
        self = status?.version.map(Self.reported) ?? .unknown
    }

    /// The exact version, if the node reported one.
    package var exact: String? {
        if case .reported(let version) = self { version } else { nil }
    }

    package var description: String {
        switch self {
        case .reported(let version): "version \(version)"
        case .unknown: "version unknown"
        }
    }

    /// Describes the version after a restart, and points out if the build is the same.
    package func description(since earlier: NodeVersion) -> String {
        exact != nil && self == earlier ? "\(self), unchanged" : description
    }
}
