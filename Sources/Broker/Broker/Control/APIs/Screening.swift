internal import MillraceProtocol

/// The result of a step that may answer a request, or some of its resources, before the
/// controller decides it.
package enum Screening<Request, Response> {
    /// Nothing is left for the controller.
    case answer(Response)
    /// The controller decides this part. `merge` completes its response.
    case forward(Request, merge: (Response) -> Response = { $0 })

    /// Applies another step to the part that is left.
    func then(_ next: (Request) -> Screening) -> Screening {
        guard case .forward(let rest, let outer) = self else { return self }
        switch next(rest) {
        case .answer(let response): return .answer(outer(response))
        case .forward(let rest, let inner): return .forward(rest, merge: { outer(inner($0)) })
        }
    }
}

extension Screening where Response: Message {
    /// Answers some items of a request and forwards the others. The merged results are in the
    /// order of the request.
    /// - Parameter answer: called for each item in order; nil forwards the item.
    init<Item, Result>(
        _ request: Request, _ items: WritableKeyPath<Request, [Item]>,
        _ results: WritableKeyPath<Response, [Result]>, answer: (Item) -> Result?
    ) {
        let answers = request[keyPath: items].map(answer)
        guard answers.contains(where: { $0 != nil }) else {
            self = .forward(request)
            return
        }
        var rest = request
        rest[keyPath: items] = zip(request[keyPath: items], answers).filter { $1 == nil }.map(\.0)
        func merge(_ response: Response) -> Response {
            var response = response
            // The controller returns fewer results than items if an item is repeated.
            var decided = response[keyPath: results][...]
            let merged = answers.compactMap { $0 ?? decided.popFirst() }
            response[keyPath: results] = merged + decided
            return response
        }
        self =
            rest[keyPath: items].isEmpty ? .answer(merge(Response())) : .forward(rest, merge: merge)
    }
}
