internal import MillraceStreams
internal import SQLValues

// LIKE and regular expressions. An invalid pattern is an error.
extension SparkFunctions {
    private static let lowerCase = Kernel("LOWER", traits: .neverFails) { lowering($0) }

    static let patterns: [ScalarFunction] = [
        .spark("LIKE", of: [.string, .string, .string], defaults: [.text("\\")], sameAs: "LIKE"),
        .spark("ILIKE") { call throws(ScriptError) in
            var operands = try call.converted([.string, .string, .string], defaults: [.text("\\")])
            for index in operands.indices {
                if let text = operands[index].literalValue?.stringValue {
                    operands[index] = .text(lowercased(text))
                } else if index < 2 {
                    operands[index] = lowerCase.call([operands[index]], .string)
                }
            }
            return try flink("LIKE", operands)
        },
        matching(["RLIKE", "REGEXP", "REGEXP_LIKE"], gives: .boolean) { _, compiled in
            { call in
                call.set(boolean: try compiled(call) { try $1.matches($0) })
            }
        },
        matching(["REGEXP_EXTRACT"], then: [.int], defaults: [.int(1)], gives: .string) {
            $0.extracting(compiled: $1)
        },
        matching(["REGEXP_EXTRACT_ALL"], then: [.int], defaults: [.int(1)], gives: .array(.string))
        { $0.extractingAll(compiled: $1) },
        matching(["REGEXP_SUBSTR"], gives: .string) { _, compiled in
            { call in
                try compiled(call) { text, expression in
                    guard try expression.find(in: text), !expression[0].isEmpty else { return }
                    call.set(text: text[expression[0]])
                }
            }
        },
        matching(["REGEXP_COUNT"], gives: .int) { _, compiled in
            { call in
                var count: Int64 = 0
                try compiled(call) { text, expression in
                    try expression.forEachMatch(in: text) { _ in
                        count += 1
                        return true
                    }
                }
                call.set(integer: count)
            }
        },
        // Spark does not use the third argument.
        matching(["REGEXP_INSTR"], then: [.int], defaults: [.int(0)], gives: .int) { _, compiled in
            { call in
                try compiled(call) { text, expression in
                    guard try expression.find(in: text) else { return call.set(integer: 0) }
                    let before = Bytes(rebasing: text[..<expression[0].lowerBound])
                    call.set(integer: Int64(before.codePointCount + 1))
                }
            }
        },
        matching(["REGEXP_REPLACE"], then: [.string, .int], defaults: [.int(1)], gives: .string) {
            $0.replacing(compiled: $1)
        },
        matching(["SPLIT"], then: [.int], defaults: [.int(-1)], gives: .array(.string)) {
            $0.splitting(compiled: $1)
        },
        .spark("STR_TO_MAP") { call throws(ScriptError) in
            let operands = try call.converted(
                [.string, .string, .string], defaults: [.text(","), .text(":")])
            return try call.checkedMap(pairs.call(operands, .map(key: .string, value: .string)))
        },
    ]

    private static let pairs = Kernel("STR_TO_MAP") { site in
        let separators = [1, 2].map(site.javaPatterns)
        return site.building { [frame = site.frame] call, output in
            let text = try call.text(0).validUTF8(frame)
            let inner = try separators[1].compiled(call.text(2))
            // An empty separator gives no empty part at the end.
            let limit = call.text(1).isEmpty ? text.codePointCount : Int.max
            try separators[0].compiled(call.text(1)).split(text, limit: limit) { pair in
                var count = 0
                let parts = call.text(2).isEmpty ? min(pair.codePointCount, 2) : 2
                try inner.split(pair, limit: parts) {
                    output.append(bytes: $0)
                    count += 1
                }
                if count == 1 { output.appendNull() }
            }
        }
    }

    /// A function of a text and a regular expression.
    private static func matching(
        _ names: [String], then parameters: [SQLType] = [], defaults: [BoundExpression] = [],
        gives type: SQLType,
        kernel row: @escaping @Sendable (FunctionFactory, CompiledPattern) -> RowFunction
    ) -> ScalarFunction {
        let kernel = Kernel(names[0]) { row($0, CompiledPattern($0)) }
        return .spark(names: names) { call throws(ScriptError) in
            let operands = try call.converted([.string, .string] + parameters, defaults: defaults)
            try operands[1].checkLiteral { text throws(ScriptError) in _ = try JavaRegex(text) }
            return kernel.call(operands, type)
        }
    }

    fileprivate static func noGroup(_ group: Int64) -> DataError {
        DataError(
            "[INVALID_PARAMETER_VALUE.REGEX_GROUP_INDEX] the regular expression has no group "
                + "\(group); group 0 is the whole match")
    }
}

/// The text in the first argument of a call, and the regular expression in the second.
private final class CompiledPattern {
    private let frame: EvaluationFrame
    private let cache: PatternCache<JavaRegex>
    private let isConstant: Bool
    /// Owns `borrowed`, which saves a retain for each row.
    private var latest: JavaRegex?
    private var borrowed: Unmanaged<JavaRegex>?

    init(_ site: FunctionFactory) {
        frame = site.frame
        cache = site.javaPatterns(in: 1)
        isConstant = site.operands[1].literalValue != nil
    }

    /// `body` must not call this object again.
    @inline(__always)
    func callAsFunction<Result>(
        _ call: RowCall, _ body: (_ text: Bytes, JavaRegex) throws -> Result
    ) throws -> Result {
        let text = try call.text(0).validUTF8(frame)
        let expression = try (isConstant ? borrowed : nil) ?? compile(call.text(1))
        return try expression._withUnsafeGuaranteedRef { try body(text, $0) }
    }

    private func compile(_ pattern: Bytes) throws -> Unmanaged<JavaRegex> {
        let expression = try cache.compiled(pattern)
        latest = expression
        borrowed = .passUnretained(expression)
        return .passUnretained(expression)
    }
}

extension JavaRegex {
    /// Java's `split`, which keeps empty parts except before an empty match at the start.
    fileprivate func split(_ text: Bytes, limit: Int, _ body: (Bytes) throws -> Void) throws {
        func emit(_ part: Bytes) throws {
            guard hasDividedPair else { return try body(part) }
            try part.withoutHalves.withUnsafeBufferPointer { try body($0) }
        }

        var start = 0
        var count = 1
        try forEachMatch(in: text, dividesPairs: !source.isEmpty) { match in
            if count < limit, match.upperBound > 0 {
                try emit(Bytes(rebasing: text[start..<match.lowerBound]))
                start = match.upperBound
                count = count + 1
            }
            return count < limit
        }
        try emit(Bytes(rebasing: text[start...]))
    }
}

extension FunctionFactory {
    /// Compiles the regular expressions in an operand.
    fileprivate func javaPatterns(in index: Int) -> PatternCache<JavaRegex> {
        PatternCache(for: operands[index]) { try JavaRegex($0) }
    }

    /// The text that a pattern matches, if it has no special characters or escapes them all.
    private static func literalText(of pattern: [UInt8]) -> [UInt8]? {
        var rest = pattern[...]
        var text = [UInt8]()
        let special = "\\.$|()[]{}^?*+".utf8
        while var byte = rest.popFirst() {
            if special.contains(byte) {
                guard byte == UInt8(ascii: "\\"), let next = rest.popFirst(), special.contains(next)
                else { return nil }
                byte = next
            }
            text.append(byte)
        }
        return text
    }

    fileprivate func splitting(compiled: CompiledPattern) -> RowFunction {
        var literal: ValueWriter?
        if case .bytes(let pattern) = operands[1].literalValue,
            let text = Self.literalText(of: pattern)
        {
            literal = ValueWriter()
            text.withUnsafeBufferPointer { literal?.append(raw: $0) }
        }
        return building { [literal] call, output in
            let text = call.text(0)
            let limit = call.integer(2) > 0 ? call.count(2) : .max
            guard let separator = literal?.bytes ?? (call.text(1).isEmpty ? .empty : nil) else {
                return try compiled(call) { valid, expression in
                    try expression.split(valid, limit: limit) { output.append(bytes: $0) }
                }
            }
            guard limit < .max else { return output.append(partsOf: text, at: separator) }
            var parts = TextParts(text, separator: separator)
            var count = 1
            var offset = 0
            while let part = parts.next() {
                guard count < limit else {
                    return output.append(bytes: Bytes(rebasing: text[offset...]))
                }
                output.append(bytes: part)
                count = count + 1
                offset = offset + part.count + separator.count
            }
        }
    }

    fileprivate func extracting(compiled: CompiledPattern) -> RowFunction {
        let general: RowFunction = { call in
            try compiled(call) { text, expression in
                let group = call.integer(2)
                guard try expression.find(in: text, lastGroup: group) else {
                    return call.set(text: Bytes.empty)
                }
                guard expression.hasGroup(group) else { throw SparkFunctions.noGroup(group) }
                call.set(text: text[expression[group]])
            }
        }
        guard let (shared, group) = groupSpans(syntax: .spark) else { return general }

        return { call in
            let spans = try shared.spans(ofRow: call.row) { spans in
                try compiled(call) { text, expression in
                    let lastGroup = Int64(shared.width - 1)
                    // The offsets in a repaired text do not apply to the argument.
                    guard text.baseAddress == call.text(0).baseAddress, text.count <= Int32.max,
                        expression.hasGroup(lastGroup)
                    else { return false }

                    let isFound = try expression.find(in: text, lastGroup: lastGroup)
                    shared.set(spans, to: isFound ? expression.bounds : nil)
                    return true
                }
            }
            guard let spans else { return try general(call) }
            call.set(text: spans[group].part(of: call.text(0)) ?? .empty)
        }
    }

    @inline(__always)
    private func building(
        _ compiled: CompiledPattern,
        _ write: @escaping (RowCall, _ text: Bytes, JavaRegex, ValueWriter) throws -> Void
    ) -> RowFunction {
        building { call, output in try compiled(call) { try write(call, $0, $1, output) } }
    }

    fileprivate func extractingAll(compiled: CompiledPattern) -> RowFunction {
        building(compiled) { [frame] call, text, expression, output in
            let group = call.integer(2)
            try expression.forEachMatch(in: text, lastGroup: group) { _ in
                guard expression.hasGroup(group) else { throw SparkFunctions.noGroup(group) }
                let part = Bytes(rebasing: text[expression[group]])
                if expression.hasDividedPair {
                    part.withoutHalves.withUnsafeBufferPointer { output.append(bytes: $0) }
                } else {
                    output.append(bytes: part)
                }
                try frame.checkSize(output.count)
                return true
            }
        }
    }

    fileprivate func replacing(compiled: CompiledPattern) -> RowFunction {
        building(compiled) { [frame] call, whole, expression, output in
            guard call.integer(3) > 0 else {
                throw DataError("the position of regexp_replace must be at least 1")
            }
            let skipped = whole.skipping(call.count(3) - 1)
            output.append(raw: whole.extracting(0..<skipped))
            guard skipped == 0 || skipped < whole.count else { return }

            let text = whole.extracting(skipped..<whole.count)
            let template = call.text(2)
            let hasGroups = template.contains { $0 == UInt8(ascii: "$") }
            let isLiteral = !hasGroups && !template.contains { $0 == UInt8(ascii: "\\") }
            var copied = 0
            try expression.forEachMatch(in: text, lastGroup: hasGroups ? .max : 0) { match in
                output.append(raw: text.extracting(copied..<match.lowerBound))
                if isLiteral {
                    output.append(raw: template)
                } else {
                    try expression.expand(template, to: output) { group in
                        output.append(slice: text[expression[group]])
                        try frame.checkSize(output.count)
                    }
                }
                try frame.checkSize(output.count)
                copied = match.upperBound
                return true
            }
            output.append(raw: text.extracting(copied..<text.count))
            guard expression.hasDividedPair else { return }

            output.bytes.withoutHalves.withUnsafeBufferPointer { output.reset().append(raw: $0) }
        }
    }
}

extension JavaRegex {
    /// Writes a replacement in Java's syntax: `$1` and `${name}` are groups, and a backslash
    /// escapes any byte.
    fileprivate func expand(
        _ template: Bytes, to output: ValueWriter, group: (Int64) throws -> Void
    ) throws {
        var cursor = TextCursor(template)
        while let byte = cursor.next() {
            if byte == UInt8(ascii: "$"), var number = cursor.number(1, 1) {
                guard hasGroup(number) else { throw SparkFunctions.noGroup(number) }
                var ahead = cursor
                while let digit = ahead.number(1, 1), hasGroup(number * 10 + digit) {
                    number = number * 10 + digit
                    cursor = ahead
                }
                try group(number)
                continue
            }
            if byte == UInt8(ascii: "$"), cursor.accept("{"),
                let end = template[cursor.offset...].firstIndex(of: UInt8(ascii: "}")),
                let number = groupNames[Bytes(rebasing: template[cursor.offset..<end]).decoded]
            {
                while cursor.offset <= end { _ = cursor.next() }
                try group(Int64(number))
                continue
            }
            guard byte != UInt8(ascii: "$"),
                let literal = byte == UInt8(ascii: "\\") ? cursor.next() : byte
            else {
                throw DataError(
                    "[INVALID_REGEXP_REPLACE] the replacement \(template.excerpt) is invalid; "
                        + "write a group as $1 or ${name}, a dollar as \\$ and a backslash as \\\\")
            }
            output.append(byte: literal)
        }
    }
}
