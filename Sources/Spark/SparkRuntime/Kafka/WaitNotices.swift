// Messages for waits that last longer than a user would expect.
extension SparkCluster {
    /// A wait is reported after this time.
    package static let quietTime = Duration.seconds(5)
    /// A message for a wait that continues is repeated after this time.
    static let noticeInterval = Duration.seconds(10)

    /// Runs a call that blocks, and reports it while it is slow.
    package func waiting<Value>(for subject: String, _ body: () throws -> Value) rethrows -> Value {
        let timer = Task.detached { [self] in
            try await Task.sleep(for: Self.quietTime)
            while true {
                notice("waiting for \(subject)")
                try await Task.sleep(for: Self.noticeInterval + .milliseconds(100))
            }
        }
        defer { timer.cancel() }
        return try body()
    }
}

extension TopicClient {
    /// Returns the `isCancelled` of one wait, which also reports the wait while it is slow.
    /// - Parameter subject: Describes what is awaited, with advice.
    func watching(_ subject: @escaping () -> String) -> () -> Bool {
        var due = ContinuousClock.now + SparkCluster.quietTime
        return { [self] in
            if .now > due {
                cluster.notice("waiting for \(subject())")
                due = .now + SparkCluster.noticeInterval
            }
            return isCancelled()
        }
    }

    func watchingResponse() -> () -> Bool {
        watching { [cluster] in
            "a response from the Kafka cluster at \(cluster.address); check that its brokers are "
                + "running, and that their advertised addresses are reachable"
        }
    }

    func watchingWrite() -> () -> Bool {
        watching { [cluster] in
            "the Kafka cluster at \(cluster.address) to accept a write; check that its brokers are "
                + "reachable, and that the topics have enough in-sync replicas"
        }
    }
}
