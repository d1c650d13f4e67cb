internal import MillraceStreams
internal import SQLValues

/// Keeps what the most recent pattern text was compiled to.
final class PatternCache<Compiled> {
    private let compile: (Bytes) throws -> Compiled
    private let isConstant: Bool
    private let text = ValueWriter()
    private var latest: Result<Compiled, DataError>?

    init(for operand: BoundExpression, _ compile: @escaping (Bytes) throws -> Compiled) {
        (self.compile, isConstant) = (compile, operand.literalValue != nil)
    }

    func compiled(_ pattern: Bytes) throws -> Compiled {
        if let latest, isConstant || compareBytes(pattern, text.bytes) == 0 {
            return try latest.get()
        }
        text.reset().append(raw: pattern)
        let result = Result { try compile(pattern) }.mapError { DataError("\($0)") }
        latest = result
        return try result.get()
    }
}

// LIKE, regular expressions and JSON paths. A regular expression or a path that is computed per row
// and is invalid matches nothing.
extension FunctionFactory {
    func pattern() -> RowFunction? {
        if name == "LIKE" {
            let escape = operands.count > 2 ? operands[2].literalValue?.stringValue : nil
            let cache = PatternCache(for: operands[1]) {
                try LikeMatcher(LikePattern($0, escape: Array((escape ?? "").utf8)))
            }
            return { $0.set(boolean: try cache.compiled($0.text(1)).matches($0.text(0))) }
        }
        if name == "JSON_VALUE" {
            let cache = PatternCache(for: operands[1]) { try JSONPath($0) }
            return { [frame] call in
                guard let path = try? cache.compiled(call.text(1)) else { return }
                var search = JSONSearch(call.text(0), for: path)
                guard let value = search.scalar(scratch: frame.scratch) else { return }
                try call.set(copying: value, frame)
            }
        }
        guard name.hasPrefix("REGEXP") else { return nil }
        let cache = PatternCache(for: operands[1]) { try RegularExpression($0) }
        switch name {
        case "REGEXP":
            return {
                $0.set(boolean: (try? cache.compiled($0.text(1)))?.matches($0.text(0)) ?? false)
            }
        case "REGEXP_EXTRACT":
            let hasGroup = operands.count > 2
            return {
                let (text, group) = ($0.text(0), hasGroup ? $0.integer(2) : 0)
                let span = (try? cache.compiled($0.text(1)))?.find(in: text, group: group)
                if let span { $0.set(text: text[span]) }
            }
        default:
            return { [frame] call in
                guard let expression = try? cache.compiled(call.text(1)) else { return }
                let (text, output) = (call.text(0), frame.scratch.reset())
                var (copied, start) = (0, 0)
                while let match = expression.find(in: text, from: start) {
                    output.append(raw: Bytes(rebasing: text[copied..<match.lowerBound]))
                    output.append(raw: call.text(2))
                    try frame.checkSize(output.count)
                    copied = match.upperBound
                    if match.isEmpty, copied == text.count { break }
                    start = match.isEmpty ? text.skipping(1, from: copied) : copied
                }
                output.append(raw: Bytes(rebasing: text[copied...]))
                try call.set(copying: output.bytes, frame)
            }
        }
    }
}

/// Matches a `LIKE` pattern in linear time.
private final class LikeMatcher {
    private let segments: [[UInt8]]
    /// Used if the pattern has the wildcard `_`.
    private let expression: RegularExpression?

    init(_ pattern: LikePattern) throws {
        segments = pattern.segments.map { $0.compactMap(\.self) }
        guard pattern.segments.contains(where: { $0.contains(nil) }) else {
            expression = nil
            return
        }
        let parts = pattern.segments.map { segment in
            segment.flatMap { byte -> [UInt8] in
                guard let byte else { return Array(".".utf8) }
                return byte < 128 ? Array("\\x{\(String(byte, radix: 16))}".utf8) : [byte]
            }
        }
        let text = Array("(?s)^".utf8) + parts.joined(separator: ".*".utf8) + "$".utf8
        expression = try text.withUnsafeBufferPointer { try RegularExpression($0) }
    }

    func matches(_ text: Bytes) -> Bool {
        if let expression { return expression.matches(text) }
        let (first, last) = (segments[0], segments[segments.count - 1])
        guard segments.count > 1 else { return text.elementsEqual(first) }
        guard text.count >= first.count + last.count, text.starts(with: first),
            text.suffix(last.count).elementsEqual(last)
        else { return false }
        var (middle, offset) = (Bytes(rebasing: text.dropLast(last.count)), first.count)
        for segment in segments.dropFirst().dropLast() {
            guard let found = segment.withUnsafeBufferPointer({ middle.find($0, from: offset) })
            else { return false }
            offset = found + segment.count
        }
        return true
    }
}
