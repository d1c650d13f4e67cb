package import MillraceBase
package import Settings

/// One of the voters that a new cluster begins with.
package struct InitialVoter: Sendable, Hashable {
    package var id: NodeID
    /// Of the directory that holds the node's metadata log: with an empty disk it is no voter.
    package var directoryID: Uuid
    /// Where its controller is, by listener.
    package var endpoints: [Endpoint]

    /// One listener of a controller as others reach it.
    package struct Endpoint: Sendable, Hashable {
        package var listener: String
        package var address: NodeSettings.Address

        package init(listener: String, address: NodeSettings.Address) {
            (self.listener, self.address) = (listener, address)
        }
    }

    package init(id: NodeID, directoryID: Uuid, endpoints: [Endpoint]) {
        (self.id, self.directoryID, self.endpoints) = (id, directoryID, endpoints)
    }

    /// Reads `id@host:port:directory-id,…`, as Kafka's `--initial-controllers` has it.
    /// - Parameter listener: what all these controllers call the listener.
    package static func list(
        _ text: String, listener: String
    ) throws(CommandError) -> [InitialVoter] {
        var voters: [InitialVoter] = []
        for entry in text.split(separator: ",", omittingEmptySubsequences: false) {
            let voter = try InitialVoter(String(entry), listener: listener)
            guard !voters.contains(where: { $0.id == voter.id }) else {
                throw .usage(
                    "--initial-controllers: node \(voter.id.rawValue) is listed more than once")
            }
            voters.append(voter)
        }
        return voters
    }

    private init(_ text: String, listener: String) throws(CommandError) {
        let parts = text.split(separator: "@", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, let id = Int32(parts[0]), id >= 0,
            let colon = parts[1].lastIndex(of: ":"),
            let directory = Uuid(String(parts[1][parts[1].index(after: colon)...])),
            directory != .zero
        else {
            throw .usage("--initial-controllers: \(text) is not ID@HOST:PORT:DIRECTORY-ID")
        }
        do throws(ConfigError) {
            let address = try NodeSettings.Address(
                String(parts[1][..<colon]), key: "--initial-controllers")
            self.init(
                id: NodeID(id), directoryID: directory,
                endpoints: [Endpoint(listener: listener, address: address)])
        } catch {
            throw .usage(error.description)
        }
    }

    /// As `--initial-controllers` takes it.
    package var text: String {
        "\(id.rawValue)@\(endpoints.first.map { "\($0.address)" } ?? ""):\(directoryID)"
    }
}

/// Who votes in the cluster that a directory is formatted for.
package enum InitialControllers: Sendable, Hashable {
    /// The same list on every node of a new cluster.
    case voters([InitialVoter])
    /// This node alone; `joining` are controllers that take a seat by themselves once they are
    /// there, as one does whose disk was replaced.
    case standalone(joining: [NodeID] = [])
    /// Nobody that this directory knows of: the node joins a cluster that is there.
    case nobody
}
