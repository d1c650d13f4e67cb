internal import MillraceBase
internal import MillraceClient
internal import MillraceNet

/// The driver of a lane, a connector or a standby.
protocol ReleasableDriver: AnyObject, SendableMetatype {
    /// Gives up the work, and calls `done` when the thread may stop.
    func release(_ done: @escaping () -> Void)
}

/// Releases the drivers concurrently, and stops their threads.
func releaseAndStop<Driver: ReleasableDriver>(_ threads: [ClientThread<Driver>]) async {
    await withTaskGroup(of: Void.self) { group in
        for thread in threads {
            group.addTask {
                _ = await thread.ask { driver, done in driver.release { done(()) } }
                thread.stop()
            }
        }
    }
}

extension EventLoop {
    /// Replaces the timer of a state machine. Overdue work waits 1 ms, so that it does not spin.
    func reschedule(_ timer: inout LoopTimerID?, at deadline: Instant, _ tick: @escaping () -> Void)
    {
        if let old = timer.take() { cancel(old) }
        guard deadline < .distantFuture else { return }
        timer = schedule(at: max(deadline, now + .milliseconds(1)), tick)
    }
}
