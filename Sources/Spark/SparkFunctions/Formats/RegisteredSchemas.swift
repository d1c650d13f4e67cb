internal import Glibc
internal import MillraceSchemaClient
internal import MillraceSchemaFormats
internal import MillraceSchemas
internal import MillraceStreams
internal import Synchronization

/// A schema registry as Spark's functions use it. Its requests block the calling thread.
final class RegisteredSchemas: Sendable {
    private static let open = Mutex<[String: RegisteredSchemas]>([:])
    private static let cachedMax = 2000
    /// The requests for a record's schema, one each second, before the query fails.
    static let attemptsOfLanes = 60

    private let client: RegistryClient
    private let cache = Mutex<[SchemaKey: RecordSchema]>([:])

    private init(_ client: RegistryClient) { self.client = client }

    /// - Parameter address: Empty for the registry of the command or job.
    static func at(_ address: String) throws(SchemaError) -> RegisteredSchemas {
        if let known = open.withLock({ $0[address] }) { return known }

        var format = RegistryFormat(.avro)
        format.url = address.isEmpty ? nil : address
        let new: RegisteredSchemas
        do { new = RegisteredSchemas(try format.client(.ofShell)) } catch {
            throw SchemaError("\(error)")
        }
        open.withLock { $0[address] = new }
        return new
    }

    /// - Returns: nil if the registry has no such schema.
    func schema(_ key: SchemaKey, attempts: Int = 1) throws(SchemaError) -> RecordSchema? {
        if let known = cache.withLock({ $0[key] }) { return known }

        var remaining = attempts
        while true {
            do {
                let found = try client.schema(key)
                cache.withLock {
                    if $0.count >= Self.cachedMax { $0 = [:] }
                    $0[key] = found
                }
                return found
            } catch {
                remaining -= 1
                guard case .unreachable = error, remaining > 0 else {
                    throw SchemaError("\(error)")
                }
                sleep(1)
            }
        }
    }

    /// The id of a subject's latest version, or of an Avro schema that is registered under it.
    func id(of subject: String, registering text: String) throws(SchemaError) -> Int32 {
        do {
            guard text.isEmpty else {
                return try client.register(text, in: .avro, under: subject).id
            }
            return try client.schema(subject: subject).id
        } catch {
            let fix = error.code == 40401 ? "; register it with millrace schema register" : ""
            throw SchemaError("cannot use the subject '\(subject)': \(error)\(fix)")
        }
    }
}
