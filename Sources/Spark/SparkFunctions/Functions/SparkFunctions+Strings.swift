internal import MillraceBase
internal import MillraceStreams
internal import SQLValues

// Functions that measure, search, cut and join strings.
extension SparkFunctions {
    static let strings: [ScalarFunction] = Array(
        [sharedStrings, measures, substrings, edits, joins].joined())

    private static let sharedStrings: [ScalarFunction] = [
        .spark("UPPER", "UCASE", of: [.string], sameAs: "UPPER"),

        .spark("ASCII", of: [.string], sameAs: "ASCII"),
        .spark("CHR", "CHAR", of: [.bigint], sameAs: "CHR"),
        .spark("REPEAT", of: [.string, .int], sameAs: "REPEAT"),
        .spark("TRANSLATE", of: [.string, .string, .string], sameAs: "TRANSLATE"),
        .spark("SPLIT_PART", of: [.string, .string, .int], sameAs: "SPLIT_PART"),
        .spark("STARTSWITH", of: [.string, .string], sameAs: "STARTSWITH"),
        .spark("ENDSWITH", of: [.string, .string], sameAs: "ENDSWITH"),
        .spark("CONTAINS", of: [.string, .string], sameAs: "CONTAINS"),
        .spark("OCTET_LENGTH", of: [.string], sameAs: "OCTET_LENGTH"),
        .spark("BTRIM", of: [.string, .string], defaults: [.text(" ")], sameAs: "BTRIM"),
        trimming("TRIM", "BTRIM"), trimming("LTRIM", "LTRIM"), trimming("RTRIM", "RTRIM"),
    ]

    private static let measures: [ScalarFunction] = [
        .spark("LENGTH", "LEN", "CHAR_LENGTH", "CHARACTER_LENGTH") { call throws(ScriptError) in
            let operands = try call.converted([.string])
            return call.textType(0) == .bytes
                ? try flink("OCTET_LENGTH", operands) : textLength.call(operands, .int)
        },
        .spark("BIT_LENGTH", of: [.string], gives: .int, traits: .neverFails) { _ in
            { $0.set(integer: Int64($0.text(0).count) * 8) }
        },
        .spark(
            "INSTR", of: [.string, .string, .int, .int], defaults: [.int(1), .int(1)],
            gives: .int
        ) { $0.sparkOccurrence() },
        .spark(
            "LOCATE", "POSITION", of: [.string, .string, .int], defaults: [.int(1)], gives: .int,
            traits: [.acceptsNull, .neverFails]
        ) { site in
            let find = site.flinkFunction("POSITION")
            return { call in
                if call.isNull(2) { return call.set(integer: 0) }
                if call.isNull(0) || call.isNull(1) { return }
                if call.integer(2) < 1 { return call.set(integer: 0) }
                if call.text(0).isEmpty { call.set(integer: 1) } else { try find(call) }
            }
        },
        .spark("FIND_IN_SET", of: [.string, .string], gives: .int, traits: .neverFails) { _ in
            { call in
                let parts = call.text(1).split(separator: 44, omittingEmptySubsequences: false)
                let index = parts.firstIndex { $0.elementsEqual(call.text(0)) }
                call.set(integer: Int64((index ?? -1) + 1))
            }
        },
        .spark(
            "LEVENSHTEIN", of: [.string, .string, .int], defaults: [.int(Int64(Int32.max))],
            gives: .int
        ) { _ in
            { call in
                let distance = try editDistance(call.text(0), call.text(1))
                call.set(integer: distance > call.integer(2) ? -1 : distance)
            }
        },
    ]

    private static let substrings: [ScalarFunction] = [
        .spark("SUBSTRING", "SUBSTR") { call throws(ScriptError) in
            let operands = try call.converted(
                [call.textType(0), .int, .int], defaults: [.int(Int64(Int32.max))])
            return substring.call(operands, operands[0].type)
        },
        .spark("LEFT") { call throws(ScriptError) in
            let operands = try call.converted([call.textType(0), .int])
            return substring.call([operands[0], .int(1), operands[1]], operands[0].type)
        },
        .spark("RIGHT") { call throws(ScriptError) in
            suffix.call(try flink("RIGHT", try call.converted([.string, .int])).operands, .string)
        },
        .spark("OVERLAY") { call throws(ScriptError) in
            let type = call.textType(0)
            return overlay.call(
                try call.converted([type, type, .int, .int], defaults: [.int(-1)]), type)
        },
        padding("LPAD"), padding("RPAD"),
        .spark("SUBSTRING_INDEX", of: [.string, .string, .int], gives: .string) { _ in
            { call in
                let text = call.text(0)
                let separator = call.text(1)
                let count = call.count(2)
                guard count != 0, !separator.isEmpty else { return call.set(text: Bytes.empty) }
                // Occurrences may overlap.
                var wanted = count
                var offset = -1
                if count < 0 {
                    wanted += 1
                    while let next = text.find(separator, from: offset + 1) {
                        offset = next
                        wanted += 1
                    }
                    guard wanted > 0 else { return call.set(text: text) }
                    offset = -1
                }

                for _ in 0..<wanted {
                    guard let next = text.find(separator, from: offset + 1) else {
                        return call.set(text: text)
                    }
                    offset = next
                }
                call.set(text: count > 0 ? text[..<offset] : text[(offset + separator.count)...])
            }
        },
    ]

    private static let edits: [ScalarFunction] = [
        .spark("LOWER", "LCASE", of: [.string], gives: .string, traits: .neverFails) {
            lowering($0)
        },
        .spark(
            "REPLACE", of: [.string, .string, .string], defaults: [.text("")], gives: .string
        ) { site in
            let replace = site.flinkFunction("REPLACE")
            return { if $0.text(1).isEmpty { $0.set(text: $0.text(0)) } else { try replace($0) } }
        },
        .spark("INITCAP", of: [.string], gives: .string) { site in
            let general = site.building { call, output in
                var isStart = true
                for scalar in withFinalSigmas(call.text(0).decoded) {
                    let letter = scalar.properties
                    output.append(text: isStart ? letter.titlecaseMapping : letter.lowercaseMapping)
                    isStart = scalar == " "
                }
            }
            return site.mappingBytes(LetterCase.writeCapitalized, otherwise: general)
        },
        .spark("REVERSE") { call throws(ScriptError) in
            guard call.operands.first?.type.isNested != true else {
                _ = try call.elementType(of: 0)
                return try flink("ARRAY_REVERSE", call.operands)
            }
            if call.textType(0) == .bytes {
                return reversedBytes.call(try call.converted([.bytes]), .bytes)
            }
            return try flink("REVERSE", try call.converted([.string]))
        },
        .spark("SPACE") { call throws(ScriptError) in
            try flink("REPEAT", [.text(" ")] + (try call.converted([.int])))
        },
        .spark("QUOTE", of: [.string], gives: .string) { site in
            site.building { [frame = site.frame] call, output in
                output.append(ascii: "'")
                for byte in try call.text(0).validUTF8(frame) {
                    if byte == UInt8(ascii: "'") { output.append(ascii: "\\") }
                    output.append(byte: byte)
                }
                output.append(ascii: "'")
            }
        },
        .spark(
            "MASK", of: [.string, .string, .string, .string, .string],
            defaults: [.text("X"), .text("x"), .text("n"), .null(.string)], gives: .string,
            traits: .acceptsNull
        ) { $0.masking() },
        .spark("SOUNDEX", of: [.string], gives: .string) { site in
            site.building { appendSoundex(of: $0.text(0), to: $1) }
        },
    ]

    private static let joins: [ScalarFunction] = [
        .spark("CONCAT", "||") { call throws(ScriptError) in
            guard !call.operands.isEmpty else { return .text("") }
            if call.operands.contains(where: \.type.isNested) {
                for index in call.operands.indices { _ = try call.elementType(of: index) }
                return try flink("ARRAY_CONCAT", try call.unify(call.operands).values)
            }
            let type: SQLType = call.operands.allSatisfy { $0.type == .bytes } ? .bytes : .string
            return try flink("||", try call.converted(call.operands.map { _ in type }))
        },
        .spark("CONCAT_WS") { call throws(ScriptError) in
            try call.expect(1...SQLLimits.columns)
            var types = call.operands.map { $0.type.isNested ? SQLType.array(.string) : .string }
            types[0] = .string
            let filler: [BoundExpression] = types.count == 1 ? [.null(.string)] : []
            return try flink("CONCAT_WS", try call.converted(types) + filler)
        },
        .spark("ELT") { call throws(ScriptError) in
            try call.expect(2...SQLLimits.columns)
            let isBinary = call.operands.dropFirst().allSatisfy { $0.type == .bytes }
            let type: SQLType = isBinary ? .bytes : .string
            let operands = try call.converted([.int] + call.operands.dropFirst().map { _ in type })
            return numberedArgument.call(operands, type, fails: call.settings.isANSI)
        },
    ]

    private static let numberedArgument = FallibleKernel("ELT", traits: .acceptsNull) { site in
        let count = site.operands.count - 1
        return { call in
            guard !call.isNull(0) else { return }
            let index = call.count(0)
            guard (1...count).contains(index) else {
                throw DataError.ansi(
                    "INVALID_ARRAY_INDEX", "elt has no argument \(index) among \(count)", use: nil)
            }
            if !call.isNull(index) { call.set(text: call.text(index)) }
        }
    }

    private static let reversedBytes = Kernel("REVERSE BYTES") { site in
        site.building { call, output in
            for byte in call.text(0).reversed() { output.append(byte: byte) }
        }
    }

    private static let substring = Kernel("SUBSTR", traits: .neverFails) { site in
        let isBinary = site.type == .bytes
        return { $0.set(text: $0.text(0).part(at: $0.count(1), $0.count(2), isBinary: isBinary)) }
    }

    private static let suffix = Kernel("RIGHT") { _ in
        { $0.set(text: $0.text(0).part(at: -$0.count(1), $0.count(1), isBinary: false)) }
    }

    private static let textLength = Kernel("CHAR_LENGTH", traits: .neverFails) { _ in
        { $0.set(integer: Int64($0.text(0).characterCount)) }
    }

    private static let overlay = Kernel("OVERLAY") { site in
        let isBinary = site.type == .bytes
        return site.building { call, output in
            let text = call.text(0)
            let new = call.text(1)
            let position = call.count(2)
            let replaced =
                call.count(3) >= 0 ? call.count(3) : isBinary ? new.count : new.codePointCount
            output.append(slice: text.part(at: 1, position - 1, isBinary: isBinary))
            output.append(raw: new)
            output.append(slice: text.part(at: position + replaced, 1 << 40, isBinary: isBinary))
        }
    }

    /// The characters to remove come before the text.
    private static func trimming(_ name: String, _ original: String) -> ScalarFunction {
        .spark(name) { call throws(ScriptError) in
            try flink(original, try call.converted([.string, .string], optional: 1).reversed())
        }
    }

    private static func padding(_ name: String) -> ScalarFunction {
        let kernel = Kernel(name) { site in
            let pad = site.flinkFunction(name)
            return { call in
                guard call.integer(1) < 0 || call.text(2).isEmpty else { return try pad(call) }
                call.set(text: call.text(0).part(at: 1, call.count(1), isBinary: false))
            }
        }
        let binary = Kernel("BINARY \(name)") { site in
            site.building { [frame = site.frame] call, output in
                let length = max(call.count(1), 0)
                let filler = call.text(2)
                let kept = call.text(0).prefix(length)
                let missing = filler.isEmpty ? 0 : length - kept.count
                try frame.checkSize(missing)
                if name == "RPAD" { output.append(slice: kept) }
                for index in 0..<missing { output.append(byte: filler[index % filler.count]) }
                if name == "LPAD" { output.append(slice: kept) }
            }
        }
        return .spark(name) { call throws(ScriptError) in
            if call.textType(0) == .bytes, call.operands.count < 3 || call.textType(2) == .bytes {
                let zero = BoundExpression.literal(.bytes([0]), .bytes)
                return binary.call(
                    try call.converted([.bytes, .int, .bytes], defaults: [zero]), .bytes)
            }
            let operands = try call.converted([.string, .int, .string], defaults: [.text(" ")])
            return kernel.call(operands, .string)
        }
    }

    /// A sigma at the end of a word has its own form.
    static func lowercased(_ text: String) -> String {
        // The capital sigma starts with this byte.
        guard text.utf8.contains(0xCE) else { return text.lowercased() }
        return String(String.UnicodeScalarView(withFinalSigmas(text))).lowercased()
    }

    /// Replaces each capital sigma that ends a word with the small final sigma.
    private static func withFinalSigmas(_ text: String) -> [Unicode.Scalar] {
        var scalars = Array(text.unicodeScalars)
        for index in scalars.indices where scalars[index] == "Σ" {
            let before = scalars[..<index].last { !$0.properties.isCaseIgnorable }
            let after = scalars[(index + 1)...].first { !$0.properties.isCaseIgnorable }
            if before?.properties.isCased == true, after?.properties.isCased != true {
                scalars[index] = "ς"
            }
        }
        return scalars
    }

    static func lowering(_ site: FunctionFactory) -> RowFunction {
        site.mappingBytes(LetterCase.lower.write) { [frame = site.frame] call in
            try call.set(string: lowercased(call.text(0).decoded), frame)
        }
    }

    private static func editDistance(_ left: Bytes, _ right: Bytes) throws -> Int64 {
        if (1...64).contains(left.count), right.count < 1 << 24, left.isASCIIText, right.isASCIIText
        {
            return shortEditDistance(left, right)
        }

        guard left.count * right.count <= 1 << 30 else {
            throw DataError("the strings of levenshtein are too long; shorten them with substring")
        }
        return Int64(MillraceBase.editDistance(left.decoded, right.decoded))
    }

    /// Myers's algorithm for ASCII, with one bit for each of the 1 to 64 characters of `left`.
    private static func shortEditDistance(_ left: Bytes, _ right: Bytes) -> Int64 {
        withUnsafeTemporaryAllocation(of: UInt64.self, capacity: 128) { places in
            places.initialize(repeating: 0)
            for index in left.indices { places[Int(left[index])] |= 1 &<< UInt64(index) }

            // The cells of a column that are one more, or one less, than the cell above.
            var rising = UInt64.max
            var falling: UInt64 = 0
            for byte in right {
                let matches: UInt64 = places[Int(byte)] | falling
                let diagonal: UInt64 = (((matches & rising) &+ rising) ^ rising) | matches
                let grown: UInt64 = (falling | ~(diagonal | rising)) &<< 1 | 1
                let shrunk: UInt64 = (rising & diagonal) &<< 1
                rising = shrunk | ~(diagonal | grown)
                falling = diagonal & grown
            }

            let used = UInt64.max >> (64 - left.count)
            let change = (rising & used).nonzeroBitCount - (falling & used).nonzeroBitCount
            return Int64(right.count + change)
        }
    }

    /// Text that does not start with a Latin letter is unchanged.
    private static func appendSoundex(of text: Bytes, to output: ValueWriter) {
        // 0 marks the vowels, and 7 marks H and W, which do not separate equal codes.
        let codes = Array("01230127022455012623017202".utf8)
        func code(_ byte: UInt8) -> UInt8? {
            (byte | 32) &- 97 < 26 ? codes[Int(byte | 32) - 97] : nil
        }
        guard let first = text.first, var previous = code(first) else {
            return output.append(raw: text)
        }
        output.append(byte: first & ~32)
        for byte in text.dropFirst() where output.count < 4 {
            let current = code(byte) ?? 48
            guard current != 55 else { continue }
            if current != 48, current != previous { output.append(byte: current) }
            previous = current
        }
        while output.count < 4 { output.append(ascii: "0") }
    }
}

extension FunctionCall {
    /// BYTES if the operand is binary, and otherwise STRING.
    func textType(_ index: Int) -> SQLType {
        operands.count > index && operands[index].type == .bytes ? .bytes : .string
    }
}

extension UnsafeBufferPointer<UInt8> {
    /// Spark's `substring`. Positions count from 1, or from the end if they are negative.
    fileprivate func part(at position: Int, _ length: Int, isBinary: Bool) -> SubSequence {
        let first =
            position >= 0
            ? Swift.max(position - 1, 0) : (isBinary ? count : characterCount) + position
        let skipped = Swift.max(first, 0)
        let kept = Swift.max(length + Swift.min(first, 0), 0)
        guard !isBinary else { return dropFirst(skipped).prefix(kept) }
        let start = characters(atMost: skipped, from: 0).end
        return self[start..<(kept < count ? characters(atMost: kept, from: start).end : count)]
    }

    fileprivate var characterCount: Int {
        isASCIIText ? count : characters(atMost: .max, from: 0).count
    }

    /// In Spark, the first byte of a character decides its length, even if the text is invalid.
    private func characters(atMost limit: Int, from start: Int) -> (count: Int, end: Int) {
        var found = 0
        var offset = start
        while found < limit, offset + 8 <= count, eightBytes(at: offset).isEightASCIIBytes {
            let step = Swift.min(limit - found, 8)
            offset += step
            found += step
        }
        while found < limit, offset < count {
            let byte = self[offset]
            offset += byte < 0xC2 || byte > 0xF4 ? 1 : (~byte).leadingZeroBitCount
            found += 1
        }
        return (found, Swift.min(offset, count))
    }
}

extension FunctionFactory {
    /// A negative start counts from the end, and is the last place where the match can begin.
    fileprivate func sparkOccurrence() -> RowFunction {
        let forward = flinkFunction("INSTR")
        return { call in
            let text = call.text(0)
            let part = call.text(1)
            var missing = call.count(3)
            if part.isEmpty, missing > 0 { return call.set(integer: 1) }
            guard call.count(2) < 0, missing > 0 else { return try forward(call) }

            let last = text.codePointCount + call.count(2)
            guard last >= 0 else { return call.set(integer: 0) }

            for offset in (0...text.skipping(last)).reversed() {
                if text[offset...].starts(with: part) { missing -= 1 }
                guard missing == 0 else { continue }
                return call.set(integer: Int64(Bytes(rebasing: text[..<offset]).codePointCount + 1))
            }
            call.set(integer: 0)
        }
    }

    fileprivate func masking() -> RowFunction {
        let mask = building { call, output in
            for scalar in call.text(0).decoded.unicodeScalars {
                let index = scalar.maskArgument
                guard !call.isNull(index) else {
                    output.append(scalar: scalar)
                    continue
                }
                guard call.text(index).codePointCount == 1 else {
                    throw DataError("argument \(index + 1) of mask must be one character or NULL")
                }
                output.append(raw: call.text(index))
            }
        }
        return { if !$0.isNull(0) { try mask($0) } }
    }
}

extension Unicode.Scalar {
    /// The argument of `mask` that replaces this character.
    fileprivate var maskArgument: Int {
        if isASCII { return value &- 65 < 26 ? 1 : value &- 97 < 26 ? 2 : value &- 48 < 10 ? 3 : 4 }

        let isDigit = properties.generalCategory == .decimalNumber
        return properties.isUppercase ? 1 : properties.isLowercase ? 2 : isDigit ? 3 : 4
    }
}
