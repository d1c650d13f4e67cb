/// The clients of one simulation.
protocol SimulatedClients {
    func begin()
    /// Stops injecting faults.
    func calm()
    /// Stops producing.
    func close()
    /// Whether the clients need more time before `judge`.
    var isBehind: Bool { get }
    /// Checks the final state.
    /// - Parameter calm: a time at which the cluster had recovered.
    func judge(since calm: Int64)
}

extension Load: SimulatedClients {
    func close() { stopProducing() }
}

extension Ledger: SimulatedClients {
    var isBehind: Bool { false }
    func judge(since calm: Int64) { judge() }
}
