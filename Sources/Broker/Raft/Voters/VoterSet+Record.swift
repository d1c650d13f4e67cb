internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol

/// How a voter set stands in the log and in snapshots (KIP-853).
extension VoterSet {
    /// Nil if the record holds no set that a quorum may have.
    init?(_ record: VotersRecord) {
        let voters = record.voters.map { voter in
            Voter(
                key: ReplicaKey(id: NodeID(voter.voterId), directory: voter.voterDirectoryId),
                endpoints: voter.endpoints.map {
                    Endpoint(name: $0.name, host: $0.host, port: $0.port)
                })
        }
        self.init(checking: voters, vacancies: record.vacancies.map { NodeID($0) })
    }

    var record: VotersRecord {
        var record = VotersRecord()
        record.vacancies = vacancies.map(\.rawValue)
        record.voters = voters.map { voter in
            var entry = VotersRecord.Voter()
            entry.voterId = voter.key.id.rawValue
            entry.voterDirectoryId = voter.key.directory
            entry.endpoints = voter.endpoints.map {
                var endpoint = VotersRecord.Voter.Endpoint()
                (endpoint.name, endpoint.host, endpoint.port) = ($0.name, $0.host, $0.port)
                return endpoint
            }
            entry.kRaftVersionFeature.maxSupportedVersion = 1
            return entry
        }
        return record
    }
}
