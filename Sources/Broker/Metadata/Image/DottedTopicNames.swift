internal import MillraceBase

/// An index of the topic names that contain a dot. Two names collide if they differ only in `.`
/// and `_`, because their metrics would have the same names.
struct DottedTopicNames: Equatable, Sendable {
    /// The key is the normalized name, a space and the name. One request can create colliding
    /// topics, so the normalized name alone is not unique.
    private var names = PersistentMap<String, String>()

    /// The name with an underscore in place of each dot.
    static func normalized(_ name: String) -> String {
        let bytes = name.utf8.map { $0 == UInt8(ascii: ".") ? UInt8(ascii: "_") : $0 }
        return String(decoding: bytes, as: UTF8.self)
    }

    mutating func insert(_ name: String) {
        if let key = Self.key(of: name) { names[key] = name }
    }

    mutating func remove(_ name: String) {
        if let key = Self.key(of: name) { names[key] = nil }
    }

    func first(normalizedTo normalized: String) -> String? {
        let prefix = normalized + " "
        var candidates = names.elements(from: prefix).makeIterator()
        return candidates.next().flatMap { $0.key.hasPrefix(prefix) ? $0.value : nil }
    }

    private static func key(of name: String) -> String? {
        name.utf8.contains(UInt8(ascii: ".")) ? normalized(name) + " " + name : nil
    }
}

extension ClusterImage {
    /// An existing topic whose name equals `name` if dots count as underscores.
    func topicName(collidingWith name: String) -> String? {
        let normalized = DottedTopicNames.normalized(name)
        if topicIDs.contains(normalized) { return normalized }
        return dottedTopicNames.first(normalizedTo: normalized)
    }
}
