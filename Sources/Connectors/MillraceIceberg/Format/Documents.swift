internal import MillraceBase
internal import MillraceSchemas
internal import MillraceStreams

/// A value in a JSON document.
protocol DocumentValue { var tree: JSONTree { get } }

extension JSONTree: DocumentValue { var tree: JSONTree { self } }
extension Bool: DocumentValue { var tree: JSONTree { .bool(self) } }
extension Int: DocumentValue { var tree: JSONTree { .number(ArraySlice(description.utf8)) } }
extension String: DocumentValue {
    var tree: JSONTree { JSONTree(ArraySlice(quotedAsJSON.utf8), depthMax: 1) ?? .null }
}
extension Array: DocumentValue where Element: DocumentValue {
    var tree: JSONTree { .array(map(\.tree)) }
}
extension Dictionary: DocumentValue where Key == String, Value: DocumentValue {
    var tree: JSONTree {
        sorted { $0.key < $1.key }.reduce(object([:])) { $0.setting([$1.key: $1.value]) }
    }
}

/// An object without the members that are nil.
func object(_ members: KeyValuePairs<String, (any DocumentValue)?>) -> JSONTree {
    JSONTree.object([]).setting(members)
}

extension JSONTree {
    init(document bytes: [UInt8], _ name: String) throws {
        guard let tree = JSONTree(bytes[...], depthMax: 256) else {
            throw damage("\(name) is not valid JSON")
        }
        self = tree
    }

    /// Replaces, adds or removes members, and keeps the others.
    func setting(_ changes: KeyValuePairs<String, (any DocumentValue)?>) -> JSONTree {
        var all = members ?? []
        for (key, value) in changes {
            all.removeAll { $0.name.value == key }
            if let value, case .string(let name) = key.tree { all.append((name, value.tree)) }
        }
        return .object(all)
    }

    subscript(int name: String) -> Int? { self[name]?.integer.map { Int($0) } }
    subscript(list name: String) -> [JSONTree] { self[name]?.elements ?? [] }
    subscript(flag name: String) -> Bool {
        if case .bool(true) = self[name] { true } else { false }
    }

    /// A member that must be a number from 0 to `limit`.
    func count(_ name: String, limit: Int = 1 << 48) throws -> Int {
        if let number = self[int: name], (0...limit).contains(number) { return number }
        throw damage("'\(name)' is missing or out of range")
    }

    func requiredText(_ name: String) throws -> String {
        if let text = self[name]?.text { return text }
        throw damage("'\(name)' is missing")
    }

    var serialized: String { String(decoding: bytes, as: UTF8.self) }
}

/// An error that lasts until a person fixes its cause.
func refusal(_ text: String) -> ConnectorError { ConnectorError(text, needsAction: true) }

func damage(_ cause: String) -> ConnectorError {
    refusal("the Iceberg table is damaged: \(cause); restore its files, or write to another table")
}
