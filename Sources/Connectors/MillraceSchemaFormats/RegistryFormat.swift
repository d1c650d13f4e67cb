internal import Glibc
internal import MillraceNet
package import MillraceSchemaClient
package import MillraceSchemas
package import MillraceStreams
internal import Synchronization

/// The options of a format whose records name their schemas in a registry.
package struct RegistryFormat: Hashable, Sendable {
    /// The language that is written. All three are read.
    package let language: RecordSchema.Language
    package var url: String?
    /// Holds `USER:PASSWORD`.
    package var login: Secret?
    package var subject: String?
    /// The text that a sink registers, instead of a derived schema.
    package var schema: String?
    /// The Protobuf message that a sink writes.
    package var message: String?

    package init(_ language: RecordSchema.Language) { self.language = language }

    func subject(of topic: String, isKey: Bool) -> String {
        subject ?? "\(topic)-\(isKey ? "key" : "value")"
    }

    /// The default login is sent only to the default registry.
    package func client(_ access: RegistryAccess?) throws(RegistryError) -> RegistryClient {
        let standard = access?.url ?? RegistryClient.variable(RegistryClient.urlVariable)
        guard let urls = url ?? standard else { throw RegistryClient.notConfigured }
        var text: String?
        do {
            if let login {
                text = try access?.secrets(login)
                if text == nil {
                    throw ConnectorError(
                        "the secret \(login.name) does not exist; create it with USER:PASSWORD")
                }
            } else if urls == standard {
                text =
                    try access?.secrets(Secret("schema-registry"))
                    ?? RegistryClient.variable(RegistryClient.loginVariable)
            }
        } catch { throw .invalid("\(error)") }
        return try RegistryClient(
            urls: urls, login: text, trusted: access?.caFile.map { .file($0) })
    }
}

/// Requests on another thread. They are repeated while the registry is unreachable and this exists.
final class RegistryTask<Value: Sendable>: Sendable {
    private let state = Mutex<(value: Value?, obstacle: Obstacle?)>((nil, .pending))

    init(_ work: @escaping @Sendable () throws(RegistryError) -> Value) {
        do {
            try WorkerThread.detached(name: "schemas") { [weak self] in
                while self?.attempt(work) == false { usleep(.random(in: 250_000...750_000)) }
            }
        } catch { state.withLock { $0.obstacle = .failed(cause: "\(error)") } }
    }

    var progress: (value: Value?, obstacle: Obstacle?) { state.withLock { $0 } }

    /// - Returns: whether the outcome is final.
    private func attempt(_ work: () throws(RegistryError) -> Value) -> Bool {
        do {
            let value = try work()
            state.withLock { $0 = (value, nil) }
            return true
        } catch {
            let isFinal = if case .unreachable = error { false } else { true }
            state.withLock {
                $0.obstacle = isFinal ? .failed(cause: "\(error)") : .retrying(cause: "\(error)")
            }
            return isFinal
        }
    }
}
