internal import MillraceBase
internal import MillraceStreams
internal import SQLValues

// Hexadecimal, base64 and character sets.
extension Functions {
    static let encodings: [ScalarFunction] = [
        .function("HEX", .hexadecimal) { site in
            guard site.operands[0].type.storage == .bytes else { return site.digits(radix: 16) }
            return { [frame = site.frame] in
                try $0.set(hexadecimal: $0.text(0), isUpper: true, frame)
            }
        },
        .function("BIN", .fixed([.bigint], .string)) { $0.digits(radix: 2) },
        .function("UNHEX", .fixed([.string], .bytes)) { $0.hexadecimalDecoding() },
        .function("TO_BASE64", aliases: ["BASE64"], .binary(.string)) { site in
            site.building { $1.append(base64: $0.text(0)) }
        },
        .function("FROM_BASE64", .binary(.string)) { $0.base64Decoding() },
        .function("UNBASE64", .binary(.bytes)) { $0.base64Decoding() },
        .function("ENCODE", .transcoding(from: .string, to: .bytes)) { site in
            let cache = PatternCache(for: site.operands[1]) { try Charset($0) }
            return site.building { try cache.compiled($0.text(1)).encode($0.text(0), to: $1) }
        },
        .function("DECODE", .transcoding(from: .bytes, to: .string)) { site in
            let cache = PatternCache(for: site.operands[1]) { try Charset($0) }
            return site.building { try cache.compiled($0.text(1)).decode($0.text(0), to: $1) }
        },
    ]
}

extension TypingRule {
    fileprivate static let hexadecimal = TypingRule { call, kernel throws(ScriptError) in
        try call.expect(1...1)
        let isNumber = call.operands[0].type.isNumeric
        let value = isNumber ? try call.operand(0, as: .bigint) : try call.binaryOperand(0)
        return kernel.call([value], .string)
    }

    fileprivate static func transcoding(from source: SQLType, to target: SQLType) -> TypingRule {
        TypingRule { call, kernel throws(ScriptError) in
            guard call.operands.count <= 2 else {
                throw ScriptError(
                    "\(call.written) takes a value and a character set; use CASE to select among "
                        + "values")
            }
            try call.expect(2...2)
            try call.operands[1].checkLiteral { text throws(ScriptError) in _ = try Charset(text) }
            return kernel.call(try call.converted([source, .string]), target)
        }
    }
}

/// A character set of `ENCODE` and `DECODE`.
private final class Charset {
    private let encoding: TextEncoding
    private let isUTF8: Bool
    private let encoder: TextConverter
    private let decoder: TextConverter

    init(_ text: Bytes) throws(ScriptError) {
        let name = String(decoding: text.prefix(60), as: UTF8.self).uppercased()
        guard let encoding = TextEncoding(name: name) else {
            let others = ["HEX": "HEX or UNHEX", "BASE64": "TO_BASE64 or UNBASE64"]
            throw ScriptError(
                "unknown character set '\(name)'; use \(others[name] ?? TextEncoding.examples)")
        }
        self.encoding = encoding
        isUTF8 = encoding.isUTF8
        encoder = TextConverter(to: encoding)
        decoder = TextConverter(from: encoding)
    }

    /// A character that the set lacks becomes a question mark.
    func encode(_ text: Bytes, to output: ValueWriter) {
        guard !isUTF8, !text.isEmpty else { return output.append(raw: text) }
        guard text.isValidText else {
            var repaired = text.decoded
            return repaired.withUTF8 { encode($0, to: output) }
        }

        var bytes = encoding.byteOrderMark
        encoder.convert(text, isLast: true, into: &bytes)
        bytes.withUnsafeBufferPointer { output.append(raw: $0) }
    }

    /// Invalid bytes become U+FFFD.
    func decode(_ bytes: Bytes, to output: ValueWriter) {
        guard !isUTF8 else { return Self.append(repairing: bytes, to: output) }

        decoder.converted(bytes).withUnsafeBufferPointer { text in
            let hasMark = encoding.takesMark && text.starts(with: "\u{FEFF}".utf8)
            Self.append(repairing: Bytes(rebasing: text.dropFirst(hasMark ? 3 : 0)), to: output)
        }
    }

    private static func append(repairing text: Bytes, to output: ValueWriter) {
        if text.isValidText { return output.append(raw: text) }
        output.append(text: String(decoding: text, as: UTF8.self))
    }
}

extension UInt8 {
    /// The value of a hexadecimal digit.
    var hexadecimalValue: UInt8? {
        if self &- 48 < 10 { return self - 48 }
        return (self | 32) &- 97 < 6 ? (self | 32) - 87 : nil
    }
}

extension ValueWriter {
    func append(uppercaseHexadecimal byte: UInt8) {
        func digit(_ value: UInt8) -> UInt8 { value + (value < 10 ? 0x30 : 0x37) }
        append(byte: digit(byte >> 4))
        append(byte: digit(byte & 15))
    }
}

extension RowCall {
    /// Sets a string, in which bytes that are not UTF-8 become U+FFFD.
    func set(repairing bytes: Bytes, _ frame: EvaluationFrame) throws {
        if bytes.isValidText { return try set(copying: bytes, frame) }

        var repaired = String(decoding: bytes, as: UTF8.self)
        try repaired.withUTF8 { try set(copying: $0, frame) }
    }
}

extension FunctionFactory {
    /// A negative number is written as its 64-bit two's complement.
    fileprivate func digits(radix: Int) -> RowFunction {
        building { call, output in
            let bits = UInt64(bitPattern: call.integer(0))
            output.append(text: String(bits, radix: radix, uppercase: true))
        }
    }

    fileprivate func hexadecimalDecoding() -> RowFunction {
        return { [frame] call in
            let text = call.text(0)
            let output = frame.scratch.reset()
            var byte: UInt8 = 0
            for index in text.indices {
                guard let digit = text[index].hexadecimalValue else { return }
                byte = byte << 4 | digit
                if (text.count - index) % 2 == 1 { output.append(byte: byte) }
            }
            try call.set(copying: output.bytes, frame)
        }
    }

    fileprivate func base64Decoding() -> RowFunction {
        let name = name
        let isText = type == .string
        let arena = Arena()
        return { [frame] call in
            arena.reset()
            guard let bytes = arena.bytes(ofBase64: call.text(0)) else {
                throw DataError(
                    "the argument of \(name) is not base64; it can have only letters, digits, + "
                        + "and /, and = at its end")
            }
            try isText ? call.set(repairing: bytes, frame) : call.set(copying: bytes, frame)
        }
    }
}
