internal import MillraceStreams
internal import SQLValues

// `get_json_object` and `json_tuple`. Constant paths share one pass over standard JSON. Other paths
// and texts go through `LenientJSON`.
extension FunctionFactory {
    func jsonAtPath() -> RowFunction {
        let scanner = LenientJSON.ofPaths()
        let paths = PatternCache(for: operands[1]) { SparkJSONPath($0) }
        let select = { [frame] (call: RowCall, path: SparkJSONPath?, text: Bytes) throws in
            let out = frame.scratch.reset()
            guard let path, let json = scanner.scan(text), path.select(from: json, scanner, to: out)
            else { return }
            try call.set(copying: out.bytes, frame)
        }
        let general: RowFunction = { try select($0, paths.compiled($0.text(1)), $0.text(0)) }
        guard case .bytes(let written) = operands[1].literalValue,
            let (prefix, rest) = written.withUnsafeBufferPointer({ SparkJSONPath($0) })?.divided,
            let last = prefix.last
        else { return general }

        let shared = jsonSpans()
        let index = shared.addReader(of: prefix)
        let skipsNull = if case .member = last { true } else { false }
        let hasWildcard = rest != nil
        let rewrite = { [frame] (call: RowCall, value: Bytes) throws in
            if hasWildcard { return try select(call, rest, value) }
            guard let json = scanner.scan(value), let text = scanner.queriedText(of: 0, in: json)
            else { return }
            try call.set(copying: text, frame)
        }
        return { call in
            guard let span = shared.spans(in: call)?[index] else { return try general(call) }
            guard let value = span.part(of: call.text(0)), !(skipsNull && value.isJSONNull) else {
                return
            }
            guard !hasWildcard, let text = span.verbatimText(of: value) else {
                return try rewrite(call, value)
            }
            call.set(text: text)
        }
    }

    /// An array with the text of each named member.
    func jsonTuple() -> RowFunction {
        let scanner = LenientJSON.ofPaths()
        let general = lenientTuple(scanner)
        var names: [JSONPath.Step] = []
        for operand in operands.dropFirst() {
            guard case .bytes(let name) = operand.literalValue else { return general }
            names.append(.member(name))
        }

        let shared = jsonSpans()
        let indices = names.map { shared.addReader(of: [$0]) }
        return { [frame, out = frame.scratch] call in
            guard !call.isNull(0), let spans = shared.spans(in: call) else {
                return try general(call)
            }

            out.reset()
            for index in indices {
                var text: Bytes?
                if let value = spans[index].part(of: call.text(0)), !value.isJSONNull {
                    text =
                        spans[index].verbatimText(of: value)
                        ?? scanner.scan(value).flatMap { scanner.queriedText(of: 0, in: $0) }
                    guard text != nil else { return try general(call) }
                }
                if let text { out.append(bytes: text) } else { out.appendNull() }
            }
            try call.set(copying: out.bytes, frame)
        }
    }

    private func lenientTuple(_ scanner: LenientJSON) -> RowFunction {
        let count = operands.count
        return { [frame] call in
            let json = call.isNull(0) ? nil : scanner.scan(call.text(0))
            let out = frame.scratch.reset()
            var isWritable = true
            for index in 1..<count {
                var found: Bytes?
                if let json, json.entries[0].kind == .object, !call.isNull(index) {
                    for value in json.parts(of: 0)
                    where json.entries[value].kind != .null
                        && json.bytes(json.name(of: value, in: 0)).elementsEqual(call.text(index))
                    {
                        found = scanner.queriedText(of: value, in: json)
                        isWritable = isWritable && found != nil
                    }
                }
                if let found { out.append(bytes: found) } else { out.appendNull() }
            }

            if !isWritable {
                out.reset()
                for _ in 1..<count { out.appendNull() }
            }
            try call.set(copying: out.bytes, frame)
        }
    }
}

extension TextSpan {
    /// Spark's text for the span's value, if that is a part of the JSON text.
    @inline(__always)
    fileprivate func verbatimText(of value: Bytes) -> Bytes? {
        switch Unicode.Scalar(value[0]) {
        case "\"": hasEscapes || isWide && !value.isWellFormedUTF8 ? nil : value.betweenQuotes
        case "{", "[": nil
        case "t", "f", "n": value
        default: Self.verbatimNumber(value)
        }
    }

    /// A double keeps 15 digits, and Java writes it without an exponent from 0.001 up to 10^7.
    @inline(__always)
    private static func verbatimNumber(_ number: Bytes) -> Bytes? {
        let zero = UInt8(ascii: "0")
        let first = number[0] == UInt8(ascii: "-") ? 1 : 0
        var point = first &+ 1
        while point < number.count, number[point] &- zero <= 9 { point &+= 1 }
        guard point < number.count else { return first == 1 && number[1] == zero ? nil : number }
        guard number[point] == UInt8(ascii: "."),
            number[(point &+ 1)...].allSatisfy({ $0 &- zero <= 9 })
        else { return nil }

        var end = number.count
        while end > point &+ 2, number[end &- 1] == zero { end &-= 1 }
        guard point &- first <= 7, end &- first <= 16,
            number[first] != zero
                || (point + 1..<min(point + 4, end)).contains(where: { number[$0] != zero })
        else { return nil }
        return Bytes(start: number.baseAddress, count: end)
    }
}
