/// A path of `JSON_VALUE`, such as `$.items[0].name`.
package struct JSONPath {
    /// One level of a path.
    package enum Step: Equatable {
        case member([UInt8])
        case element(Int64)
    }

    package private(set) var steps: [Step] = []

    package init(_ text: UnsafeBufferPointer<UInt8>) throws(ScriptError) {
        let invalid = ScriptError(
            "invalid JSON path; write it like '$.items[0].name' or '$[\"first name\"]', without "
                + "wildcards or filters")
        var rest = text.drop { $0 == 32 }
        for mode in ["lax ", "strict "]
        where rest.starts(with: mode.utf8, by: { $0 | 32 == $1 }) {
            rest = rest.dropFirst(mode.utf8.count).drop { $0 == 32 }
        }
        guard rest.popFirst() == UInt8(ascii: "$") else { throw invalid }
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "."), rest.first == UInt8(ascii: "[") { continue }
            let isBracketed = byte == UInt8(ascii: "[")
            guard isBracketed || byte == UInt8(ascii: ".") else { throw invalid }
            if let quote = rest.first, "'\"".utf8.contains(quote) {
                let name = rest.dropFirst().prefix { $0 != quote }
                rest = rest.dropFirst(name.count + 1)
                guard rest.popFirst() == quote else { throw invalid }
                steps.append(.member(Array(name)))
            } else {
                let word = rest.prefix { !".[]*?( ".utf8.contains($0) }
                let index = ValueText.parseInteger(.init(rebasing: word)) ?? -1
                guard isBracketed ? index >= 0 : !word.isEmpty else { throw invalid }
                steps.append(isBracketed ? .element(index) : .member(Array(word)))
                rest = rest.dropFirst(word.count)
            }
            guard !isBracketed || rest.popFirst() == UInt8(ascii: "]") else { throw invalid }
        }
    }
}
