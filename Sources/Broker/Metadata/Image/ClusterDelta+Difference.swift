internal import MillraceAuth
internal import MillraceBase

extension ClusterDelta {
    /// What changed from one image to another where no records tell it: a snapshot took the place
    /// of the log between them.
    package init(from old: ClusterImage, to new: ClusterImage) {
        for (id, topic) in old.topics where new.topics[id] == nil { noteDeleted(topic) }
        for (id, topic) in new.topics {
            let former = old.topics[id]
            if former == nil { noteCreated(topic) }
            for (index, partition) in topic.partitions.enumerated()
            where former?[partition: Int32(index)] != partition {
                note(Int32(index), of: topic)
            }
        }
        for (resource, values) in old.configs where new.configs[resource] != values {
            changedConfigs[resource] = true
        }
        for (resource, _) in new.configs where old.configs[resource] == nil {
            changedConfigs[resource] = true
        }
        for (id, broker) in old.brokers where new.brokers[id] != broker {
            changedBrokers[id] = true
        }
        for (id, _) in new.brokers where old.brokers[id] == nil { changedBrokers[id] = true }
        hasFeatureChange = old.features != new.features
        hasAclChange = old.acls.byID != new.acls.byID
        hasCredentialChange = old.credentials != new.credentials
        hasQuotaChange = old.quotas != new.quotas
        hasTokenChange = old.tokens != new.tokens
        hasOpaqueChange = old.opaque != new.opaque
    }
}
