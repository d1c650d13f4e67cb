package import Metadata
package import MillraceBase

/// How a node's metadata plane is at one moment: for metrics and health. To make one costs little;
/// what takes longer is counted by who asks.
package struct ControlStatus: Sendable {
    /// All that is committed, as far as this node knows.
    package var image: ClusterImage
    /// Whether there is an active controller, as far as this node hears.
    package var hasController: Bool
    package var epoch: LeaderEpoch
    /// Entries that are committed, and that not every shard has taken up.
    package var applyLag: Int64
    /// Whether clients are served; always on a node that is a controller only.
    package var isServing: Bool
    /// Whether the active controller has taken this broker in.
    package var isRegistered: Bool

    /// What the active controller knows; nil on all other nodes.
    package var leading: Leading?

    /// Of the present term.
    package struct Leading: Sendable {
        /// Entries that each node lacks.
        package var lags: [(node: NodeID, entries: Int64)]
        package var elections: Int
        package var uncleanElections: Int
    }
}
