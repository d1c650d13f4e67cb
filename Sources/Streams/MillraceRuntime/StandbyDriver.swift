internal import MillraceBase
internal import MillraceClient
internal import MillraceNet
internal import MillraceStreamCore

/// Runs a `StandbyFollower` on an event loop.
final class StandbyDriver: ReleasableDriver {
    private let follower: StandbyFollower
    private let lane: Int32
    private let router: Router
    private let log: Log?
    private var timer: LoopTimerID?

    init(_ follower: StandbyFollower, lane: Int32, router: Router, log: Log?) {
        self.follower = follower
        self.lane = lane
        self.router = router
        self.log = log
    }

    func start() { step(.tick) }

    /// Closes the copy, so that a lane can open it.
    func release(_ done: @escaping () -> Void) {
        follower.stop()
        router.close()
        done()
    }

    private func step(_ event: StandbyFollower.Event) {
        var effects: [StandbyFollower.Effect] = []
        follower.step(event, at: router.loop.now, router.loop.moment.timestamp, into: &effects)
        for effect in effects { perform(effect) }
        router.loop.reschedule(&timer, at: follower.deadline) { [unowned self] in step(.tick) }
    }

    private func perform(_ effect: StandbyFollower.Effect) {
        switch effect {
        case .send(let call, let target, let request):
            router.send(request, to: target) { [unowned self] result in
                switch result {
                case .success(let response): step(.answered(call, response))
                case .failure(let error): step(.failed(call, error))
                }
            }
        case .caughtUp(let offset):
            log?.info("the standby of lane \(lane) has caught up", ["offset": LogValue(offset)])
        case .interrupted(let cause):
            log?.warn(
                "the standby of lane \(lane) failed and will retry", code: "job.standby",
                about: "\(lane)", ["cause": "\(cause)"])
        }
    }
}
