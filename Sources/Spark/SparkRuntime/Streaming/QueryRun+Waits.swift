internal import MillraceBase
internal import SparkWire

// The waits between the triggers of a query.
extension QueryRun {
    /// Limits the load on the servers that the static sides are read from.
    func awaitStaticSides() {
        let seconds = (statics.readyAt - .now) / .seconds(1)
        guard seconds > 0 else { return }
        setStatus("Waiting for next trigger")
        _ = state.wait(seconds: seconds, until: \.stopRequestedAt)
    }

    /// A program that waits in `processAllAvailable` is not kept waiting.
    func pauseAfterCommit() {
        let seconds = pace.pause / .seconds(1)
        guard seconds > 0 else { return }

        setStatus("Waiting for next trigger", hasData: true)
        _ = state.wait(seconds: seconds) { $0.isAwaited ? () : nil }
    }

    func waitUntil(_ time: Int64, interval: Int64, hasRun: Bool) {
        setStatus("Waiting for next trigger", hasData: hasRun)
        // The wall clock can be set back, so no wait is longer than the interval.
        let seconds = Double(min(time - SystemClock.milliseconds() + 1, interval)) / 1000
        _ = state.wait(seconds: seconds, until: \.stopRequestedAt)
    }

    func waitForData(drains: Int) throws {
        // A program may stop a query that looks idle, so one with a due trigger must not.
        if !log.needsTrigger { setStatus("Waiting for data to arrive") }
        let snapshots = sources.snapshots
        for (watch, snapshot) in zip(watches, snapshots) { try watch.watch(snapshot.ends) }
        // New topics and partitions are found only by asking again.
        let timeouts = log.nextTimeout.map {
            [max(Double($0 - SystemClock.milliseconds()), 10) / 1000]
        }
        let due: [Double] = log.needsTrigger ? [pace.pauseWithoutData / .seconds(1)] : []
        let seconds = (sources.others.map(\.source.pollInterval) + (timeouts ?? []) + due)
            .reduce(snapshots.contains(where: \.ends.isEmpty) ? 0.25 : 1, min)

        // `minOffsetsPerTrigger` leaves records unread.
        state.take { $0.isIdle = !sources.hasBacklog(after: log) }
        defer { state.take { $0.isIdle = false } }
        _ = state.wait(seconds: min(seconds, max(Double(settings.idleReportInterval) / 1000, 0.01)))
        {
            $0.isAwoken || $0.stopRequestedAt != nil || $0.drainsRequested > drains ? () : nil
        }
    }

    /// Lets input collect, so that a sink of files or a table commits once in its interval.
    func hold(for interval: Duration, since start: ContinuousClock.Instant) throws {
        while true {
            let waited = ContinuousClock.now - start
            guard waited < interval, !sources.isDue(after: waited, log) else { return }

            let hasData = sources.hasBacklog(after: log)
            setStatus(
                hasData ? "Waiting for next trigger" : "Waiting for data to arrive",
                hasData: hasData)

            let poll = sources.others.map(\.source.pollInterval).reduce(1, max)
            let seconds = min((interval - waited) / .seconds(1), poll)
            guard state.wait(seconds: seconds, until: { $0.isAwaited ? true : nil }) == nil else {
                return
            }
            try sources.refresh(log)
        }
    }
}
