package import MillraceBase

/// An immutable snapshot of the cluster metadata that a group coordinator needs.
package protocol GroupEnvironment: Sendable {
    /// Changes whenever a topic, a partition count or an ACL may have changed.
    var version: Int64 { get }
    /// The names of all topics, in any order.
    var topicNames: [String] { get }
    /// The effective `max.message.bytes` of `__consumer_offsets`.
    var messageBytesMax: Int { get }

    /// The id and partition count of a topic, or nil if it does not exist.
    func topic(named name: String) -> (id: TopicID, partitionCount: Int32)?
    func name(of topic: TopicID) -> String?
    /// The configs that are set on a group, such as `consumer.session.timeout.ms`.
    func config(_ key: String, ofGroup group: String) -> String?
    func shareSettings(ofGroup group: String) -> ShareGroupSettings
}

/// Whether the sender of a request may describe a topic.
package typealias TopicPermission = @Sendable (_ topic: String) -> Bool

/// The `group.consumer.*` settings of consumer groups (KIP-848).
package struct ConsumerGroupSettings: Sendable {
    /// The directions in which a group with members may change its protocol.
    package enum MigrationPolicy: String, Sendable {
        case bidirectional, upgrade, downgrade, disabled

        var allowsUpgrade: Bool { self == .bidirectional || self == .upgrade }
        var allowsDowngrade: Bool { self == .bidirectional || self == .downgrade }
    }

    package var sessionTimeout = Duration.seconds(45)
    package var heartbeatInterval = Duration.seconds(5)
    /// The minimum time between two target assignments of a group.
    package var assignmentInterval = Duration.seconds(1)
    package var regexRefreshInterval = Duration.seconds(600)
    package var membersMax = Int(Int32.max)
    /// The names of the enabled assignors. The first is the default.
    package var assignors = ["uniform", "range"]
    package var migrationPolicy = MigrationPolicy.bidirectional
    /// Set only in simulations.
    package var mutation: ConsumerGroupMutation?

    package init() {}
}

/// The number of groups by type and state, for metrics.
package struct GroupCounts: Sendable {
    /// A group type (`classic`, `consumer` or `share`) and one of its states, such as `Stable`.
    package struct Kind: Hashable, Sendable {
        package var type: String
        package var state: String
    }

    package internal(set) var groups: [Kind: Int] = [:]

    package init() {}
}
