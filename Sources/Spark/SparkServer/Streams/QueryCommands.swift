internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

extension StreamingQuery {
    /// A StreamingQueryInstanceId message.
    var instanceID: [UInt8] {
        MessageWriter<Proto.StreamingQueryInstanceId> {
            $0.add(.id, string: id)
            $0.add(.runID, string: runID)
        }.bytes
    }

    /// A StreamingQueryInstance message.
    var instance: [UInt8] {
        MessageWriter<Proto.StreamingQueryManagerCommandResult.StreamingQueryInstance> { message in
            message.add(.id, bytes: instanceID)
            if let name { message.add(.name, string: name) }
        }.bytes
    }

    func execute(
        _ command: ProtoMessage<Proto.StreamingQueryCommand>, in streams: SessionStreams,
        operation: Operation
    ) throws(SparkError) -> MessageWriter<Proto.StreamingQueryCommandResult> {
        typealias Reply = Proto.StreamingQueryCommandResult
        var result = MessageWriter<Reply>()
        result.add(.queryID, bytes: instanceID)
        switch command.selected(except: .queryID) {
        case .status:
            let status = status
            result.add(.status, as: Reply.StatusResult.self) {
                $0.add(.statusMessage, string: status.message)
                $0.add(.isDataAvailable, bool: status.isDataAvailable)
                $0.add(.isTriggerActive, bool: status.isTriggerActive)
                $0.add(.isActive, bool: isActive)
            }
        case .lastProgress:
            result.add(.recentProgress, as: Reply.RecentProgressResult.self) {
                if let json = lastProgress { $0.add(.recentProgressJSON, string: json) }
            }
        case .recentProgress:
            result.add(.recentProgress, as: Reply.RecentProgressResult.self) {
                for json in recentProgress { $0.add(.recentProgressJSON, string: json) }
            }
        case .stop:
            streams.flush(through: self)
            stop()
        case .processAllAvailable:
            streams.flush(through: self)
            try processAllAvailable { operation.isCancelled }
        case .explain:
            result.add(.explain, as: Reply.ExplainResult.self) {
                $0.add(.result, string: explanation)
            }
        case .exception:
            guard let failure = exception else { break }
            result.add(.exception, as: Reply.ExceptionResult.self) {
                // The client removes the text up to the first colon.
                $0.add(.exceptionMessage, string: "\(failure.javaClass): \(failure.message)")
                $0.add(.errorClass, string: failure.javaClass)
            }
        case .awaitTermination:
            let wait = try command.child(
                .awaitTermination, as: Proto.StreamingQueryCommand.AwaitTerminationCommand.self)
            let deadline = ContinuousClock.Instant(afterMilliseconds: wait.int(.timeoutMs))
            if try !awaitTermination(deadline: deadline, operation: operation) {
                streams.flushAfterTimeout()
            }
            let hasEnded = try awaitTermination(timeout: .zero)
            result.add(.awaitTermination, as: Reply.AwaitTerminationResult.self) {
                $0.add(.terminated, bool: hasEnded)
            }
        default:
            throw .unsupported("this streaming query command", instead: "use pyspark-client 4.3")
        }
        return result
    }

    private func awaitTermination(
        deadline: ContinuousClock.Instant?, operation: Operation
    ) throws(SparkError) -> Bool {
        let step = Duration.seconds(1)
        while true {
            try operation.checkCancellation()
            let rest = deadline.map { max($0 - .now, .zero) }
            if try awaitTermination(timeout: min(rest ?? step, step)) { return true }
            if let rest, rest <= step { return false }
        }
    }
}

extension ContinuousClock.Instant {
    /// The end of a client's timeout; nil if there is none.
    init?(afterMilliseconds timeout: Int64?) {
        guard let timeout else { return nil }
        self = .now + .milliseconds(min(max(timeout, 0), 1 << 50))
    }
}
