package import Server

/// A failure of a process that `cluster drill` causes.
package enum DrillFault: String, CaseIterable, Sendable {
    /// SIGKILL. The connections close at once.
    case kill
    /// SIGSTOP. The connections stay open, as after a loss of power.
    case freeze
}

/// A node or a worker that `cluster drill` can fail and restore.
package protocol DrillHost: AnyObject {
    /// Nil for a worker.
    var nodeID: Int32? { get }
    /// Nil for a node.
    var workerName: String? { get }
    var address: String { get }
    /// The name of its directory from `cluster init`.
    var directoryName: String? { get }

    /// Throws if the host cannot be failed and restored. Changes nothing.
    func check() throws(CommandError)

    /// Arms a restoration that does not depend on this process, and then causes the fault.
    /// - Parameter seconds: The latest time of that restoration.
    func inject(_ fault: DrillFault, restoringAfter seconds: Int) throws(CommandError)

    /// Resumes or starts the service, and then disarms the restoration. It can be repeated.
    func restore() throws(CommandError)
}

extension DrillHost {
    package var directoryName: String? { nil }

    /// `node 1` or `worker w1`.
    package var name: String {
        if let nodeID { return "node \(nodeID)" }
        let name = workerName ?? ""
        return name.hasPrefix("worker") ? name : "worker \(name)"
    }
}
