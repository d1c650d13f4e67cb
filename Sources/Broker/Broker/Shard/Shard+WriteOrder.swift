internal import MillraceProtocol

/// What a connection does when its Produce requests have been answered.
enum StepAfterWrites {
    /// Serves a request that reads the log.
    case serve(frame: [UInt8])
    case close(reason: String)
    /// Reads the end of its input again, which closes it.
    case resume
}

// Kafka serves the requests of a connection one at a time. A shard serves them concurrently, so
// that many Produce requests share a sync. Only the steps that could tell the difference wait.
extension Shard {
    /// Whether a Produce request of the connection waits for its response.
    package func hasUnansweredWrites(on key: ConnectionKey) -> Bool {
        (connection(key)?.unansweredWrites ?? 0) > 0
    }

    /// Holds a read back until it can see the records that its connection produced before it.
    /// - Returns: false if the request can be served now.
    func holdBehindWrites(_ frame: UnsafeMutableRawBufferPointer, _ connection: ShardConnection)
        -> Bool
    {
        guard connection.unansweredWrites > 0, frame.count >= 2 else { return false }
        let api = Int16(bigEndian: frame.loadUnaligned(as: Int16.self))
        guard api == ApiKey.fetch.rawValue || api == ApiKey.listOffsets.rawValue else {
            return false
        }
        wait(connection, toRun: .serve(frame: Array(frame)))
        return true
    }

    func closeAfterWrites(_ key: ConnectionKey, _ reason: String) {
        guard let connection = connection(key), connection.unansweredWrites > 0 else {
            return effects.append(.close(key, reason))
        }
        wait(connection, toRun: .close(reason: reason))
    }

    func inputEnded(_ key: ConnectionKey) {
        // The group of a job's process must learn of its end at once.
        guard let connection = connection(key), connection.unansweredWrites > 0,
            connection.jobMembers.isEmpty
        else { return }
        wait(connection, toRun: .resume)
    }

    func writeAnswered(on connection: ShardConnection) {
        connection.unansweredWrites -= 1
        guard connection.unansweredWrites == 0, !connection.stepsAfterWrites.isEmpty else { return }
        connectionsAfterWrites.append(connection.key)
    }

    /// Runs at the end of a step, when no handler is in progress.
    func continueAfterWrites() {
        while let key = connectionsAfterWrites.popLast() {
            guard let connection = connection(key) else { continue }
            let steps = connection.stepsAfterWrites
            connection.stepsAfterWrites = []
            for step in steps {
                switch step {
                case .serve(var frame): frame.withUnsafeMutableBytes { serve($0, connection) }
                case .close(let reason): effects.append(.close(key, reason))
                case .resume: break
                }
            }
            setPaused(connection, .writes, false)
            while !replicas.effects.isEmpty { runReplicasEffects() }
        }
    }

    private func wait(_ connection: ShardConnection, toRun step: StepAfterWrites) {
        connection.stepsAfterWrites.append(step)
        setPaused(connection, .writes, true)
    }
}
