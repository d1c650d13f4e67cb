internal import MillraceStreams
internal import SQLValues

// to_number, to_char and luhn_check.
extension SparkFunctions {
    static let numberFormats: [ScalarFunction] = [
        readingNumber("TO_NUMBER", fails: true), readingNumber("TRY_TO_NUMBER", fails: false),
        .spark("TO_CHAR", "TO_VARCHAR") { call throws(ScriptError) in
            try call.expect(2...2)
            let value = call.operands[0]
            if value.type.isTemporal { return try call.resolve("DATE_FORMAT", call.operands) }
            if value.type == .bytes { return try encoded(value, call) }
            guard call.constant(1) != .null else { return .null(.string) }
            let format = try call.constantText(1)
            _ = try NumberFormat(format)
            let number = try call.operand(0, as: decimalType(for: value.type))
            return numberText.call([number, .text(format)], .string)
        },
        .spark("LUHN_CHECK", of: [.string], gives: .boolean, traits: .neverFails) { _ in
            { call in
                var sum = 0
                for (index, byte) in call.text(0).reversed().enumerated() {
                    guard byte &- 48 < 10 else { return call.set(boolean: false) }
                    let term = Int(byte - 48) << (index % 2)
                    sum += term / 10 + term % 10
                }
                call.set(boolean: sum % 10 == 0 && !call.text(0).isEmpty)
            }
        },
    ]

    /// The type that Spark converts an argument to if a function requires a decimal.
    private static func decimalType(for type: SQLType) -> SQLType {
        if type.digits != nil { return SparkCoercion.decimalType(type) }
        if type == .float { return .decimal(precision: 14, scale: 7) }
        return type == .double
            ? .decimal(precision: 30, scale: 15) : .decimal(precision: 38, scale: 18)
    }

    private static func encoded(
        _ value: BoundExpression, _ call: FunctionCall
    ) throws(ScriptError) -> BoundExpression {
        switch try call.constantText(1).lowercased() {
        case "base64": return try call.resolve("BASE64", [value])
        case "hex": return try call.resolve("HEX", [value])
        case "utf-8": return try call.resolve("DECODE", [value, .text("UTF-8")])
        default:
            throw ScriptError(
                "[INVALID_PARAMETER_VALUE.BINARY_FORMAT] the format of \(call.sparkName) for a "
                    + "binary value must be 'base64', 'hex' or 'utf-8'")
        }
    }

    private static func readingNumber(_ name: String, fails: Bool) -> ScalarFunction {
        .spark(name) { call throws(ScriptError) in
            let text = try call.converted([.string, .string])[0]
            guard call.constant(1) != .null else {
                return .null(.decimal(precision: 10, scale: 0))
            }
            let format = try call.constantText(1)
            return textNumber.call(
                [text, .text(format)], try NumberFormat(format).type, fails: fails)
        }
    }

    private static let textNumber = FallibleKernel("TO_NUMBER") { site in
        let cache = PatternCache(for: site.operands[1]) { try NumberFormat($0.decoded) }
        return { call in
            let format = try cache.compiled(call.text(1))
            guard
                let value = JavaText.withASCIIDigits(
                    call.text(0), replacesSpaces: true, format.parse)
            else {
                throw DataError(
                    "[INVALID_FORMAT.MISMATCH_INPUT] the text \(call.text(0).excerpt) does not "
                        + "match the format \(call.text(1).excerpt); use try_to_number to get NULL")
            }
            call.set(decimal: value)
        }
    }

    private static let numberText = Kernel("TO_CHAR") { site in
        let cache = PatternCache(for: site.operands[1]) { try NumberFormat($0.decoded) }
        let scale = site.operands[0].type.scale
        return site.building { call, output in
            let text = try cache.compiled(call.text(1)).format(call.decimal(0), scale: scale)
            text.withUnsafeBufferPointer { output.append(raw: $0) }
        }
    }
}
