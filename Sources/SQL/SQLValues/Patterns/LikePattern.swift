/// A parsed pattern of `LIKE`.
package struct LikePattern {
    /// The parts between the `%` wildcards. Nil is the wildcard `_`.
    package private(set) var segments: [[UInt8?]] = [[]]

    /// - Parameter escape: one character, or empty for none.
    package init(_ pattern: UnsafeBufferPointer<UInt8>, escape: [UInt8]) throws(ScriptError) {
        var rest = pattern[...]
        while let byte = rest.first {
            var literal: [UInt8?] = [byte == 95 ? nil : byte]
            if !escape.isEmpty, rest.starts(with: escape) {
                rest = rest.dropFirst(escape.count)
                guard let next = [escape, [37], [95]].first(where: { rest.starts(with: $0) }) else {
                    throw ScriptError(
                        "invalid LIKE pattern: the escape character must be followed by %, _ or "
                            + "itself")
                }
                literal = next
            } else if byte == 37 {
                segments.append([])
                rest = rest.dropFirst()
                continue
            }
            segments[segments.count - 1] += literal
            rest = rest.dropFirst(literal.count)
        }
    }
}
