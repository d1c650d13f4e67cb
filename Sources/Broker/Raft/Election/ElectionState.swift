internal import MillraceBase

/// What a node must not forget about elections. The leader is not part of it: who knows one and
/// forgets it can give its vote in vain, but not twice.
struct ElectionState: Hashable {
    var epoch: LeaderEpoch
    var voted: ReplicaKey?

    init(epoch: LeaderEpoch, voted: ReplicaKey? = nil) {
        (self.epoch, self.voted) = (epoch, voted)
    }

    /// A state that was read, or comes back as saved.
    init(_ state: QuorumState) {
        epoch = max(state.epoch, LeaderEpoch(0))
        if state.voted != .none {
            voted = ReplicaKey(id: state.voted, directory: state.votedDirectory)
        } else if state.leader != .none {
            // Kafka, and this program's first version, write the leader in the vote's place: who
            // had one gives that epoch's vote to nobody else.
            voted = ReplicaKey(id: state.leader, directory: .zero)
        }
    }

    /// - Parameter voters: static ones, which the file's version 0 names; else nil.
    func file(voters: VoterSet?) -> QuorumState {
        QuorumState(
            epoch: epoch, voted: voted?.id ?? .none, votedDirectory: voted?.directory ?? .zero,
            voters: voters?.voters.map(\.key.id) ?? [], dataVersion: voters == nil ? 1 : 0)
    }
}
