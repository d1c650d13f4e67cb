/// Returns the current value of a secret, by its name.
package typealias SecretReader = @Sendable (String) throws -> String?

/// Resolves the locations of a store's process, which asks in the middle of a request.
package protocol LocationService: Sendable {
    var secrets: SecretReader { get set }

    func respond(to entries: [String: String], content: ArraySlice<UInt8>) throws
        -> [String: String]
}

extension LocationService {
    /// - Parameter message: The content, and then keys and values. Its length precedes each.
    func reply(to message: ArraySlice<UInt8>) -> LocationReply {
        var rest = message
        let content = rest.takeFramed() ?? []
        var entries: [String: String] = [:]
        while let key = rest.takeFramed(), let value = rest.takeFramed() {
            entries[String(decoding: key, as: UTF8.self)] = String(decoding: value, as: UTF8.self)
        }

        do { return .entries(try respond(to: entries, content: content)) } catch {
            return .failure(error as? DataSourceError ?? DataSourceError(.runtime, "\(error)"))
        }
    }
}

/// What `ask` in _millrace/stores/locations.py receives.
enum LocationReply {
    case entries([String: String])
    case failure(DataSourceError)

    var operation: Unicode.Scalar { if case .entries = self { "L" } else { "E" } }

    var words: [String] {
        switch self {
        case .entries(let entries): entries.flatMap { [$0.key, $0.value] }
        case .failure(let error): [error.description, String(error.kind.rawValue)]
        }
    }
}
