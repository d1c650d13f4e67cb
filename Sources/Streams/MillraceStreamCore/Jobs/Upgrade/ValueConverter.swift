internal import MillraceBase
internal import MillraceStreams

/// A stored key or value that a build would misread.
struct DataProblem: Error, CustomStringConvertible {
    let description: String
}

/// Decodes stored bytes as `type` and encodes the result again.
func reencoder(for type: StoredType) -> (Bytes) throws -> Bytes {
    func make<Value: Codable>(_: Value.Type) -> (Bytes) throws -> Bytes {
        let codec = StateCodec<Value>()
        return { try codec.encode(codec.decode($0)) }
    }
    return make(type)
}

/// Checks stored values against a build's type, and migrates or completes them.
struct ValueConverter {
    private let migrations: [(version: Int, convert: (Bytes) throws -> [UInt8])]
    private let reencode: (Bytes) throws -> Bytes
    private let shape: TypeShape
    private let initial: JSONTree?

    init(to type: StoredType, initial: [UInt8]?, migrations: [StateMigration]) {
        self.migrations = migrations.map { ($0.version, $0.converter()) }
        reencode = reencoder(for: type)
        shape = .of(type)
        self.initial = initial.flatMap { JSONTree(stored: $0) }
    }

    /// - Returns: the new bytes; nil if the build reads the value as it is.
    func convert(_ stored: Bytes) throws(DataProblem) -> [UInt8]? {
        guard migrations.isEmpty else { return try migrate(stored) }
        let again: Bytes
        do { again = try reencode(stored) } catch { return try fill(stored, after: error) }
        if !again.elementsEqual(stored) { try requireFields(of: stored, in: again) }
        return nil
    }

    private func migrate(_ stored: Bytes) throws(DataProblem) -> [UInt8]? {
        if shape.isOptional, stored.elementsEqual("null".utf8) { return nil }
        var value = Array(stored)
        for (version, convert) in migrations {
            do { value = try value.withUnsafeBufferPointer(convert) } catch {
                throw DataProblem(description: "migration \(version) failed: \(error)")
            }
        }
        return value
    }

    private func fill(_ stored: Bytes, after error: any Error) throws(DataProblem) -> [UInt8] {
        guard let initial,
            let filled = JSONTree(stored: Array(stored))?.filled(from: initial, as: shape).bytes,
            let again = try? filled.withUnsafeBufferPointer(reencode)
        else {
            throw DataProblem(description: "a stored value cannot be read as \(shape): \(error)")
        }
        try requireFields(of: stored, in: again)
        return Array(again)
    }

    private func requireFields(of stored: Bytes, in again: Bytes) throws(DataProblem) {
        guard let before = JSONTree(stored: Array(stored)),
            let after = JSONTree(stored: Array(again)),
            let lost = before.fieldPaths().subtracting(after.fieldPaths()).min()
        else { return }
        throw DataProblem(
            description:
                "field '\(lost)' was removed or renamed, so its stored values would be lost"
        )
    }
}

/// Checks that a build encodes stored keys with the same bytes.
struct KeyChecker {
    private let type: StoredType
    private let reencode: (Bytes) throws -> Bytes
    private let distrustsText: Bool

    /// - Parameter distrustsText: whether to refuse text keys that look like another type's bytes.
    init(_ type: StoredType, distrustsText: Bool) {
        self.type = type
        reencode = reencoder(for: type)
        self.distrustsText = distrustsText
    }

    func check(_ key: Bytes) throws(DataProblem) {
        if type == String.self {
            guard distrustsText else { return }
            let isLong = key.count == 8 && (key[0] == 0 || key[0] == 255)
            guard isLong || key.starts(with: "{\"".utf8) else { return }
            throw problem(key, "seems not to be a String (if it is, pass --trust-parameters)")
        }
        if type == Int.self {
            guard key.count != 8 else { return }
            throw problem(key, "is not an Int")
        }
        let again: Bytes
        do { again = try reencode(key) } catch {
            throw problem(key, "cannot be read as \(type): \(error)")
        }
        // Older versions stored -0.0 as a key of its own.
        let minus = UInt8(ascii: "-")
        guard !again.elementsEqual(key),
            again.filter({ $0 != minus }) != key.filter({ $0 != minus })
        else { return }
        throw problem(key, "would now be encoded as \(printable(again))")
    }

    private func problem(_ key: Bytes, _ text: String) -> DataProblem {
        DataProblem(description: "the stored key \(printable(key)) \(text)")
    }
}

/// The start of a key, for messages.
func printable(_ key: Bytes) -> String {
    let start = key.prefix(100)
    guard start.contains(where: { $0 < 32 }) else {
        return String(decoding: start, as: UTF8.self).escapedForDisplay()
    }
    return "0x" + start.hexText
}
