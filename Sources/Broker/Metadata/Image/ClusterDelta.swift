package import MillraceBase

/// What happened to one topic.
package struct TopicChange: Equatable, Sendable {
    package var name: String
    package var isCreated = false
    package var isDeleted = false
    /// Indexes of partitions that are new or changed, sorted; all of them if the topic is gone.
    package internal(set) var partitions: [Int32] = []

    mutating func note(_ index: Int32) {
        // Records come in order of index, mostly.
        if let last = partitions.last, last < index { return partitions.append(index) }
        var (place, end) = (0, partitions.count)
        while place < end {
            let middle = (place + end) / 2
            if partitions[middle] < index { place = middle + 1 } else { end = middle }
        }
        if place < partitions.count, partitions[place] == index { return }
        partitions.insert(index, at: place)
    }
}

/// What changed from one published image to the next, noted while records are replayed: a shard
/// looks at this, not at all topics.
package struct ClusterDelta: Equatable, Sendable {
    package internal(set) var topics = PersistentMap<TopicID, TopicChange>()
    /// Resources with changed settings, sorted.
    package var configs: [ConfigResource] { Array(changedConfigs.keys) }
    /// Brokers that registered, left or changed, sorted.
    package var brokers: [NodeID] { Array(changedBrokers.keys) }
    package internal(set) var hasFeatureChange = false
    package internal(set) var hasAclChange = false
    package internal(set) var hasCredentialChange = false
    package internal(set) var hasQuotaChange = false
    package internal(set) var hasTokenChange = false
    /// Whether records that this version cannot interpret were added or removed.
    package internal(set) var hasOpaqueChange = false
    /// Whether a dedicated controller registered again. `cluster roll` asks the brokers for that.
    var hasControllerRestart = false

    var changedConfigs = PersistentMap<ConfigResource, Bool>()
    var changedBrokers = PersistentMap<NodeID, Bool>()

    package init() {}

    package var isEmpty: Bool {
        topics.isEmpty && changedConfigs.isEmpty && changedBrokers.isEmpty && !hasFeatureChange
            && !hasAclChange && !hasCredentialChange && !hasQuotaChange && !hasTokenChange
            && !hasOpaqueChange && !hasControllerRestart
    }

    /// What `image` is from nothing: after a snapshot was loaded.
    package init(whole image: ClusterImage) { self.init(from: ClusterImage(), to: image) }

    mutating func note(_ partition: Int32, of topic: TopicImage) {
        topics.modify(topic.id, default: TopicChange(name: topic.name)) { $0.note(partition) }
    }

    mutating func noteCreated(_ topic: TopicImage) {
        topics[topic.id] = TopicChange(name: topic.name, isCreated: true)
    }

    mutating func noteDeleted(_ topic: TopicImage) {
        // Made and deleted between two publications: it never was.
        if topics[topic.id]?.isCreated == true { return topics[topic.id] = nil }
        var change = TopicChange(name: topic.name, isDeleted: true)
        change.partitions = topic.partitions.indices.map(Int32.init)
        topics[topic.id] = change
    }
}
