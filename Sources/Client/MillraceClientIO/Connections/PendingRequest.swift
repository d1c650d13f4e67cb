internal import MillraceClientCore
internal import MillraceNet
internal import MillraceProtocol

/// A request on its way, with what reads its answer.
final class PendingRequest {
    typealias Completion = (Result<ClientLink.Answer, ClientError>) -> Void

    let api: ApiKey
    let message: any Message
    let versionMax: Int16
    let hasAnswer: Bool
    private var completion: Completion?
    var timer: LoopTimerID?
    /// Where it was sent.
    weak var link: ClientLink?

    init(
        _ api: ApiKey, _ message: any Message, versionMax: Int16, hasAnswer: Bool,
        _ completion: @escaping Completion
    ) {
        self.api = api
        self.message = message
        self.versionMax = versionMax
        self.hasAnswer = hasAnswer
        self.completion = completion
    }

    var isDone: Bool { completion == nil }

    /// Tells the outcome, once; whatever comes later is dropped.
    func finish(_ result: Result<ClientLink.Answer, ClientError>) {
        completion.take()?(result)
    }

    /// The same request with another completion.
    func attempt(_ completion: @escaping Completion) -> PendingRequest {
        PendingRequest(api, message, versionMax: versionMax, hasAnswer: hasAnswer, completion)
    }
}
