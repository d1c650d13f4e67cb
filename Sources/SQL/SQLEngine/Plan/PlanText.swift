internal import MillraceBase
internal import SQLValues

/// Writes expressions and values for `EXPLAIN` and for state descriptions.
enum PlanText {
    private static let infixOperators: Set = [
        "+", "-", "*", "/", "%", "||", "=", "<>", "<", "<=", ">", ">=", "AND", "OR",
        "IS NOT DISTINCT FROM",
    ]

    static func text(_ expression: BoundExpression, _ column: (Int) -> String) -> String {
        let operands = expression.operands.map { text($0, column) }
        let listed = operands.joined(separator: ", ")
        switch expression.kind {
        case .column(let index): return column(index)
        case .literal(let value): return text(value, expression.type)
        case .cast where expression.isIntervalWidening:
            // The state of a query does not depend on the fields of its intervals.
            return listed
        case .cast(let orNull):
            return "\(orNull ? "TRY_" : "")CAST(\(listed) AS \(expression.type))"
        case .python(let function):
            // Nor does it depend on partitions.
            let hidden = function.pickled?.keywords.last == PickledFunction.partitionKeyword ? 1 : 0
            let arguments = operands.dropLast(hidden).joined(separator: ", ")
            return "\(function.name.asPlanName)(\(arguments))"
        case .field(let index):
            guard case .row(let fields) = expression.operands[0].type else { return listed }
            return "\(listed).\(fields[index].name.asPlanName)"
        case .deferred(let index): return "#\(index)(\(listed))"
        case .call(let kernel):
            let name = kernel.name
            if infixOperators.contains(name) {
                return "(\(operands.joined(separator: " \(name) ")))"
            }
            return name.hasPrefix("IS ") ? "(\(listed) \(name))" : "\(name)(\(listed))"
        }
    }

    static func text(_ value: SQLValue, _ type: SQLType) -> String {
        switch (value, type) {
        case (.null, _): return "NULL"
        case (.integer(let number), .boolean): return number == 0 ? "FALSE" : "TRUE"
        case (.integer(let number), .dayTimeInterval): return "INTERVAL \(duration(number))"
        case (.integer(let number), .yearMonthInterval): return "INTERVAL \(number) months"
        case (.integer(let days), .date):
            return "DATE " + ValueText.string { ValueText.write(date: days, to: $0) }.quotedLiteral
        case (.integer(let time), .time):
            return "TIME " + ValueText.string { ValueText.write(time: time, to: $0) }.quotedLiteral
        case (.integer(let time), _) where type.isTimestamp:
            let text = ValueText.string { ValueText.write(timestamp: time, to: $0) }
            return "TIMESTAMP '\(text)\(type.isInstant ? "Z" : "")'"
        case (.integer(let number), _): return "\(number)"
        case (.real(let number), _): return "\(number)"
        case (.decimal(let number), .decimal(_, let scale)):
            return ValueText.string { ValueText.write(decimal: number, scale: scale, to: $0) }
        case (.decimal(let number), _): return "\(number)"
        case (.bytes(let bytes), .bytes):
            return "x'\(bytes.hexText)'"
        case (.bytes(let bytes), _): return String(decoding: bytes, as: UTF8.self).quotedLiteral
        case (.list(let items), _): return OperatorText.list(items.map { text($0, .null) })
        }
    }

    /// A duration in the largest unit that divides it.
    static func duration(_ microseconds: Int64) -> String {
        let units: [(name: String, length: Int64)] = [
            ("d", 86_400_000_000), ("h", 3_600_000_000), ("min", 60_000_000), ("s", 1_000_000),
            ("ms", 1000),
        ]
        guard microseconds != 0 else { return "0s" }
        let unit = units.first { microseconds.isMultiple(of: $0.length) } ?? ("us", 1)
        return "\(microseconds / unit.length)\(unit.name)"
    }
}

extension String {
    /// The name, in backticks if it has characters that could be mistaken for plan syntax.
    package var asPlanName: String {
        let isPlain = allSatisfy { $0.isLetter || $0.isNumber || "_$.".contains($0) }
        return isPlain && !isEmpty ? self : quotedName
    }
}
