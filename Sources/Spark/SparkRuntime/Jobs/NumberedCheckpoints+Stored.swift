internal import MillraceClient
internal import MillraceProtocol
internal import MillraceStreamCore

extension NumberedCheckpoints {
    /// The search ends after this many numbers whose checkpoints do not exist.
    private static let gapMax = 200

    static func location(_ number: Int, job: String) -> CheckpointLocation {
        CheckpointLocation(hashing: "#\(number)", prefix: job)
    }

    /// Reads the owners of a job's numbered checkpoints.
    init(of job: String, program: String, client: TopicClient) throws {
        let listed = try client.retrying { try client.call { try await $0.listTopics() } }
        let topics = Set(listed.compactMap(\.name))

        var stored: [Int: QueryOwner] = [:]
        var ownerless: [Int: CheckpointLocation] = [:]
        var number = 0
        while number < stored.count + ownerless.count + Self.gapMax {
            number += 1
            let location = Self.location(number, job: job)
            guard topics.contains(location.topics.triggers),
                let claim = try Checkpoint.storedClaim(at: location, client: client)
            else { continue }

            stored[number] = claim.owner?.seen(by: program)
            if claim.owner == nil { ownerless[number] = location }
        }

        self.init(
            stored: stored, ownerless: try Self.queryNames(of: ownerless, job: job, client: client))
    }
}
