internal import MillraceBase

/// A dictionary whose keys are protocol identifiers, compared by their bytes.
struct NameMap<Value>: ExpressibleByDictionaryLiteral {
    private var storage: [ExactName: Value] = [:]

    init(dictionaryLiteral elements: (String, Value)...) {
        for (name, value) in elements { storage[exact: name] = value }
    }

    var count: Int { storage.count }
    var isEmpty: Bool { storage.isEmpty }
    /// The values in no particular order.
    var values: some Collection<Value> { storage.values }
    /// The keys in byte order.
    var sortedNames: [String] { storage.keys.sorted().map(\.text) }
    /// The entries in no particular order.
    var entries: some Sequence<(name: String, value: Value)> {
        storage.lazy.map { (name: $0.key.text, value: $0.value) }
    }

    subscript(name: String) -> Value? {
        get { storage[ExactName(name)] }
        _modify { yield &storage[ExactName(name)] }
    }

    subscript(name: String, default fallback: @autoclosure () -> Value) -> Value {
        get { storage[ExactName(name)] ?? fallback() }
        _modify { yield &storage[ExactName(name), default: fallback()] }
    }

    @discardableResult
    mutating func updateValue(_ value: Value, forKey name: String) -> Value? {
        storage.updateValue(value, forKey: ExactName(name))
    }

    @discardableResult
    mutating func removeValue(forKey name: String) -> Value? {
        storage.removeValue(forKey: ExactName(name))
    }

    mutating func removeAll(where isRemoved: (Value) -> Bool) {
        storage = storage.filter { !isRemoved($0.value) }
    }
}

extension String {
    /// Whether `other` is the same identifier, byte for byte.
    func isSameID(as other: String?) -> Bool { other.map(hasSameBytes) ?? false }
}
