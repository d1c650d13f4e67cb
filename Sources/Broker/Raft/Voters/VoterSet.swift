package import MillraceBase

/// Who a replica of the metadata log is: the node *and* its directory (KIP-853). A node that comes
/// back with an empty disk is another replica. With static voters no directory has an id.
package struct ReplicaKey: Hashable, Comparable, Sendable {
    package var id: NodeID
    package var directory: Uuid

    package init(id: NodeID, directory: Uuid) { (self.id, self.directory) = (id, directory) }

    package static func < (a: Self, b: Self) -> Bool {
        a.id == b.id ? a.directory < b.directory : a.id < b.id
    }
}

/// Where a node's controller listener is.
package struct Endpoint: Hashable, Sendable {
    /// The listener's name.
    package var name: String
    package var host: String
    package var port: UInt16

    package init(name: String = "CONTROLLER", host: String, port: UInt16) {
        (self.name, self.host, self.port) = (name, host, port)
    }
}

/// One voter, and where it listens.
package struct Voter: Hashable, Sendable {
    package var key: ReplicaKey
    /// Its controller listeners; the first is the one that the others dial.
    package var endpoints: [Endpoint]

    package var endpoint: Endpoint? { endpoints.first }

    package init(key: ReplicaKey, endpoints: [Endpoint]) {
        (self.key, self.endpoints) = (key, endpoints)
    }

    package init(key: ReplicaKey, endpoint: Endpoint) {
        self.init(key: key, endpoints: [endpoint])
    }
}

/// The voters of the quorum, as one `VotersRecord` states them. A value: a change makes a new one.
package struct VoterSet: Hashable, Sendable {
    /// Sorted; an id stands here once, as in Kafka.
    package private(set) var voters: [Voter]
    /// Ids whose voter left because its disk was replaced: the node's new directory may take the
    /// seat by itself. What an operator removed leaves no vacancy. A tagged field of the record.
    package private(set) var vacancies: [NodeID]

    /// - Precondition: no id stands there twice. What comes from outside goes through
    ///   `init(checking:vacancies:)`.
    package init(_ voters: [Voter] = []) {
        self.voters = voters.sorted { $0.key < $1.key }
        vacancies = []
        precondition(Set(voters.map(\.key.id)).count == voters.count, "voter ids must be unique")
    }

    /// Nil if an id votes twice, or nobody does: no quorum has such a set.
    package init?(checking voters: [Voter], vacancies: [NodeID]) {
        guard !voters.isEmpty, Set(voters.map(\.key.id)).count == voters.count else { return nil }
        self.init(voters)
        self.vacancies = Set(vacancies).sorted()
    }

    package var isEmpty: Bool { voters.isEmpty }
    package var majority: Int { voters.count / 2 + 1 }

    package func contains(_ key: ReplicaKey) -> Bool { voters.contains { $0.key == key } }

    package func voter(_ id: NodeID) -> Voter? { voters.first { $0.key.id == id } }

    func adding(_ voter: Voter) -> VoterSet {
        precondition(self.voter(voter.key.id) == nil, "voter ids must be unique")
        var new = self
        new.voters = (voters + [voter]).sorted { $0.key < $1.key }
        new.vacancies.removeAll { $0 == voter.key.id }
        return new
    }

    func removing(_ id: NodeID, leavingVacancy: Bool) -> VoterSet {
        var new = self
        new.voters.removeAll { $0.key.id == id }
        new.vacancies.removeAll { $0 == id }
        if leavingVacancy { new.vacancies = (new.vacancies + [id]).sorted() }
        return new
    }

    func updating(_ voter: Voter) -> VoterSet {
        var new = self
        if let index = voters.firstIndex(where: { $0.key == voter.key }) {
            new.voters[index] = voter
        }
        return new
    }

    /// The same ids without directories: how a quorum of static voters knows them.
    var withoutDirectories: VoterSet {
        var new = self
        for index in voters.indices { new.voters[index].key.directory = .zero }
        return new
    }
}
