internal import Broker
internal import MillraceBase
internal import Raft
internal import Settings

/// What a format tells the directory of the metadata log about the quorum.
struct InitialQuorum {
    /// Of the directory of the metadata log.
    let directoryID: Uuid
    private let dynamic: [InitialVoter]
    private let fixed: [NodeID]
    private let joining: [NodeID]

    init(_ settings: NodeSettings, _ format: StorageCommand.Format) throws(CommandError) {
        let directory = format.directoryID ?? StorageCommand.randomUuid()
        let isController = settings.roles.contains(.controller)
        let isStatic = !settings.quorum.voters.isEmpty
        var (dynamic, fixed): ([InitialVoter], [NodeID]) = ([], [])
        var own: Uuid?
        var joining: [NodeID] = []
        switch format.controllers {
        case .nobody?: break
        case nil where settings.isSole || !isController: break
        case nil where isStatic: fixed = settings.quorum.voters.map(\.id)
        case nil:
            throw .usage(
                "Because controller.quorum.voters is not set on this controller, you must specify "
                    + "one of the following: --standalone, --initial-controllers, or "
                    + "--no-initial-controllers.")
        case .standalone?, .voters?:
            if isStatic {
                throw .usage(
                    "controller.quorum.voters cannot be combined with --standalone or "
                        + "--initial-controllers: remove the setting or the flag")
            }
            guard isController else { break }
            if case .voters(let voters)? = format.controllers {
                own = try Self.directory(of: settings.nodeID, voters, format.directoryID)
                dynamic = voters
            } else {
                dynamic = [try Self.standalone(settings, directory)]
            }
            if case .standalone(let others)? = format.controllers {
                joining = others.filter { $0 != settings.nodeID }
            }
        }
        (directoryID, self.dynamic, self.fixed) = (own ?? directory, dynamic, fixed)
        self.joining = joining
    }

    private static func directory(
        of node: NodeID, _ voters: [InitialVoter], _ wanted: Uuid?
    ) throws(CommandError) -> Uuid {
        guard let own = voters.first(where: { $0.id == node }) else {
            throw .usage(
                "node \(node.rawValue) is not in --initial-controllers: add it, or use "
                    + "--no-initial-controllers to join an existing cluster")
        }
        if let wanted, wanted != own.directoryID {
            throw .usage(
                "--directory-id \(wanted) differs from the id that --initial-controllers gives "
                    + "node \(node.rawValue): \(own.directoryID)")
        }
        return own.directoryID
    }

    private static func standalone(
        _ settings: NodeSettings, _ directory: Uuid
    ) throws(CommandError) -> InitialVoter {
        let endpoints = settings.listeners.filter(\.isController).map { listener in
            InitialVoter.Endpoint(
                listener: listener.name,
                address: NodeSettings.Address(
                    host: listener.advertisedHost ?? AdvertisedAddress.ofThisMachine(),
                    port: listener.advertisedPort ?? listener.port))
        }
        if endpoints.isEmpty {
            throw .usage(
                "--standalone requires listeners to include one of controller.listener.names")
        }
        return InitialVoter(id: settings.nodeID, directoryID: directory, endpoints: endpoints)
    }

    /// Paths below the directory, and their content.
    func files() -> [InitialFiles.File] {
        if dynamic.isEmpty, fixed.isEmpty { return [] }
        let voters = VoterSet(checking: dynamic.map(\.voter), vacancies: joining)
        return InitialFiles.quorum(
            voters: dynamic.isEmpty ? nil : voters, fixed: fixed, at: SystemClock.now().timestamp)
    }
}

extension InitialVoter {
    /// As a snapshot and the log have it.
    fileprivate var voter: Voter {
        Voter(
            key: ReplicaKey(id: id, directory: directoryID),
            endpoints: endpoints.map {
                Raft.Endpoint(name: $0.listener, host: $0.address.host, port: $0.address.port)
            })
    }
}
