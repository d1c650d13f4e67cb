internal import MillraceBase
internal import MillraceClientCore
package import MillraceStreamCore
package import MillraceStreams
internal import SQLEngine

extension LocalRun {
    /// Closes all windows, then lets the operators emit what they have held until the input ends.
    /// - Parameter commit: commits until no lane has work left.
    package func finishQuery(commit: () throws(ShellError) -> Void) throws(ShellError) {
        for task in tasks { task.endTime() }
        try commit()
        for node in Set(tasks.flatMap(\.wiring.finishers.keys)).sorted() {
            var hasWork = true
            while hasWork {
                hasWork = tasks.map { $0.wiring.finishers[node]?() ?? false }.contains(true)
                try Interrupt.check()
                try commit()
            }
        }
        if tasks.contains(where: { QueryLane.of($0.wiring).endFunctionInput() }) { try commit() }
    }

    /// The watermarks of the operators that wait for event time; nil for one that has none yet.
    var operatorWatermarks: [Timestamp?] {
        tasks.prefix(1).flatMap(\.status.times).filter { $0.isUnused != true }.map(\.reached)
    }
}

extension Plan {
    /// A partition's name; for a connector, its table's.
    func name(of partition: NamedPartition) -> String {
        connectors.source(of: partition.topic).map { "table \($0.name)" } ?? "\(partition)"
    }
}

extension ShellError {
    /// Describes why a lane has stopped, with the position of a bad record.
    package init(_ failure: LaneFailure, in plan: Plan) {
        guard !Interrupt.isSet else {
            self = .interrupted
            return
        }
        guard case .record(let record) = failure else {
            self.init("\(failure)")
            return
        }
        let place = record.place.map {
            plan.connectors.source(of: $0.partition.topic) == nil
                ? "\($0.partition)@\($0.offset.rawValue)"
                : "record \($0.offset.rawValue + 1) of \(plan.name(of: $0.partition))"
        }
        self.init(((record.location ?? place).map { "\($0): " } ?? "") + record.cause)
    }
}
