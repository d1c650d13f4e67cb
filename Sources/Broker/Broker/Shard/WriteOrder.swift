internal import Replication

/// What a connection does when its Produce requests have been answered.
enum StepAfterWrites {
    case read((Shard) -> Void)
    case close(reason: String)
    /// Reads the end of its input again, which closes it.
    case resume
}

/// Keeps the steps of a connection behind its earlier Produce requests.
///
/// Kafka serves the requests of a connection one at a time. A shard serves them concurrently, so
/// that many Produce requests share a sync. Only the steps that could tell the difference wait.
final class WriteOrder {
    /// The connections whose `stepsAfterWrites` can run.
    private var due: [ConnectionKey] = []

    /// Holds a read back until it can see the records that its connection produced before it.
    /// - Parameter read: must not use the request's frame, which is gone by then.
    func hold(_ key: ConnectionKey, _ shard: Shard, read: @escaping (Shard) -> Void) {
        if let connection = shard.connection(key) { wait(connection, toRun: .read(read), shard) }
    }

    func close(_ key: ConnectionKey, _ reason: String, _ shard: Shard) {
        guard let connection = shard.connection(key), connection.unansweredWrites > 0 else {
            return shard.effects.append(.close(key, reason))
        }
        wait(connection, toRun: .close(reason: reason), shard)
    }

    func inputEnded(_ key: ConnectionKey, _ shard: Shard) {
        // The group of a job's process must learn of its end at once.
        guard let connection = shard.connection(key), connection.unansweredWrites > 0,
            connection.jobMembers.isEmpty
        else { return }
        wait(connection, toRun: .resume, shard)
    }

    func answered(on connection: ShardConnection) {
        connection.unansweredWrites -= 1
        guard connection.unansweredWrites == 0, !connection.stepsAfterWrites.isEmpty else { return }
        due.append(connection.key)
    }

    /// Runs at the end of a step, when no handler is in progress.
    func runDueSteps(_ shard: Shard) {
        while let key = due.popLast() {
            guard let connection = shard.connection(key) else { continue }
            let steps = connection.stepsAfterWrites
            connection.stepsAfterWrites = []
            for step in steps {
                switch step {
                case .read(let read): read(shard)
                case .close(let reason): shard.effects.append(.close(key, reason))
                case .resume: break
                }
            }
            shard.setPaused(connection, .writes, false)
            while !shard.replicas.effects.isEmpty { shard.runReplicasEffects() }
        }
    }

    private func wait(_ connection: ShardConnection, toRun step: StepAfterWrites, _ shard: Shard) {
        connection.stepsAfterWrites.append(step)
        shard.setPaused(connection, .writes, true)
    }
}
