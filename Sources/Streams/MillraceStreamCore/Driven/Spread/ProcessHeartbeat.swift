/// What each process of a job announces to all others, twice a second. Processes of different
/// versions must be able to read it, so new fields are optional.
package struct ProcessHeartbeat: StatusRecord, Equatable, Sendable {
    /// What the processes of a query must have in common.
    package struct Build: Codable, Equatable, Sendable {
        package var millrace: String
        package var python: String
        /// The digest of the job's bundle.
        package var bundle: String

        package init(millrace: String, python: String, bundle: String) {
            self.millrace = millrace
            self.python = python
            self.bundle = bundle
        }
    }

    /// A process whose heartbeats the sender hears.
    package struct Peer: Codable, Equatable, Sendable {
        package var id: RunID
        /// The bytes that were sent to it.
        package var sent: UInt64
        /// The sender's clock when it began to hear the process. It changes if the sender gives up
        /// on the process and hears it again.
        package var since: Int64
        /// The numbers of the open connections to it and from it.
        package var outgoing: Int?
        package var incoming: Int?
        /// Why the sender has been unable to connect to it for a while.
        package var failure: String?
    }

    /// Where a process accepts connections.
    package struct Address: Codable, Equatable, Sendable {
        package var host: String
        package var port: UInt16
        /// Selects the process among those of its worker.
        package var route: UInt64

        package init(host: String, port: UInt16, route: UInt64) {
            self.host = host
            self.port = port
            self.route = route
        }
    }

    package var isDriver: Bool
    package var worker: String
    /// The process's name in the job's status.
    package var name: String
    package var build: Build
    package var address: Address?
    package var peers: [Peer] = []
    /// Counts the half seconds in which the process has sent a heartbeat and has read it again.
    package var tick: Int64 = 0
    /// How many of its outgoing connections have failed. The next one gets the next number.
    package var losses = 0
    /// The forged, replayed and damaged records that it has dropped.
    package var dropped = 0
    package var isLeaving = false

    package init(isDriver: Bool, worker: String, name: String, build: Build) {
        self.isDriver = isDriver
        self.worker = worker
        self.name = name
        self.build = build
    }
}
