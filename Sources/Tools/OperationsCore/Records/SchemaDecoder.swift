internal import Dispatch
internal import MillraceClient
internal import MillraceRecords
package import MillraceSchemaClient
internal import Synchronization

/// Decodes the framed keys and values of one request to the record browser.
package final class SchemaDecoder: Sendable {
    private struct State {
        let decoder: FramedToJSON
        /// The time spent on failures since the last pause.
        var wasted = Duration.zero
        var pause: (until: ContinuousClock.Instant, cause: String)?
    }

    private static let jsonBytesMax = 512 << 10
    private let state: Mutex<State>

    package init(_ client: RegistryClient) { state = Mutex(State(decoder: FramedToJSON(client))) }

    /// Why some records were not decoded, so that a search may have missed them.
    package var failure: String? { state.withLock { $0.pause?.cause } }

    /// Blocks while it fetches a schema. A registry that is down, or binary data that only looks
    /// framed, pauses the requests, so that the records are still shown.
    func decode(_ bytes: [UInt8]?, isKey: Bool, headers: [RecordHeader]) -> FramedToJSON.Outcome {
        guard let bytes,
            bytes.count >= 5 && bytes[0] <= 1
                || headers.contains(where: { $0.key.hasSuffix("_schema_id") })
        else { return .plain }
        return state.withLock { state in
            let start = ContinuousClock.now
            if let pause = state.pause, start < pause.until { return .bad(cause: pause.cause) }
            let outcome: FramedToJSON.Outcome
            do {
                outcome = try state.decoder.decode(bytes, isKey: isKey) { name in
                    headers.last { $0.key == name }?.value
                }
            } catch {
                state.pause = (.now + .seconds(10), "\(error)")
                return .bad(cause: "\(error)")
            }
            switch outcome {
            case .json(let json, _) where json.count > Self.jsonBytesMax:
                return .bad(
                    cause: "its JSON exceeds \(Self.jsonBytesMax >> 10) KiB; use millrace consume")
            case .bad:
                state.wasted += .now - start
                guard state.wasted > .seconds(2) else { break }
                state.pause = (.now + .seconds(5), "too many other records could not be decoded")
                state.wasted = .zero
            default: break
            }
            return outcome
        }
    }

    /// The members that a record's JSON gains, such as `value_decoded`.
    func members(of record: ConsumerRecord) -> [(String, String)] {
        [("key", record.key), ("value", record.value)].flatMap {
            name, bytes -> [(String, String)] in
            switch decode(bytes, isKey: name == "key", headers: record.headers) {
            case .plain: []
            case .bad(let cause): [("\(name)_error", cause)]
            case .json(let json, let schema):
                [
                    ("\(name)_decoded", String(decoding: json, as: UTF8.self)),
                    ("\(name)_schema", schema),
                ]
            }
        }
    }
}

/// Runs work that blocks on a schema registry, away from the threads that serve other requests.
package func withBlockingThread<Value: Sendable>(
    _ body: @escaping @Sendable () async throws -> Value
) async throws -> Value {
    let task = Task.detached(executorPreference: QueueExecutor()) { try await body() }
    return try await withTaskCancellationHandler {
        try await task.value
    } onCancel: {
        task.cancel()
    }
}

/// Runs one task on a dispatch queue, which may block.
private final class QueueExecutor: TaskExecutor {
    private let queue = DispatchQueue(label: "schema-registry")

    func enqueue(_ job: UnownedJob) {
        queue.async { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
