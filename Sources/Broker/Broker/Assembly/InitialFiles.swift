internal import BrokerProtocol
package import MillraceBase
package import Metadata
package import Raft

/// What a format leaves in a data directory beside its identity: paths below the directory, and
/// their content.
package enum InitialFiles {
    package typealias File = (path: String, bytes: [UInt8])

    /// Of the metadata log of who votes from the beginning. A directory without a `quorum-state`
    /// does not vote.
    ///
    /// The checkpoint at offset 0 states the voters and nothing else: it is never sent to others.
    /// - Parameters:
    ///   - voters: as the log is to have them; nil where `fixed` names them.
    ///   - fixed: the ids of `controller.quorum.voters`.
    package static func quorum(voters: VoterSet?, fixed: [NodeID], at now: Timestamp) -> [File] {
        let folder = MetadataLogStore.folderName
        let state = QuorumState(
            epoch: LeaderEpoch(0), voters: fixed, dataVersion: voters == nil ? 0 : 1)
        var files = [(path: "\(folder)/quorum-state", bytes: Array(state.text.utf8))]
        if let voters {
            let writer = SnapshotWriter(
                epoch: LeaderEpoch(0), lastTimestamp: Timestamp(0), now: now, voters: voters)
            let id = SnapshotID(end: .zero, epoch: LeaderEpoch(0))
            files.append(("\(folder)/\(id.fileName)", writer.finish()))
        }
        return files
    }

    /// `bootstrap.checkpoint`: the features, users and ACLs of a new cluster. The first leader
    /// appends them to the metadata log.
    package static func bootstrap(
        at now: Timestamp, levels: [String: Int16] = [:],
        security: [MetadataRecord] = []
    ) throws(MetadataError) -> File {
        var writer = SnapshotWriter(
            epoch: LeaderEpoch(0), lastTimestamp: Timestamp(0), now: now)
        let features = Bootstrap.records().compactMap { record -> MetadataRecord? in
            guard case .featureLevel(var feature) = record else { return record }
            feature.featureLevel = levels[feature.name] ?? feature.featureLevel
            return feature.featureLevel > 0 ? .featureLevel(feature) : nil
        }
        for record in features + security { writer.append(try record.bytes()) }
        return (MetadataLogStore.bootstrapName, writer.finish())
    }
}
