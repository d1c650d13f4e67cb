internal import MillraceBase

/// A condition that a database, a file or table format, or a Python data source can evaluate.
package enum StoreFilter: Hashable, Sendable {
    case test(ColumnTest)
    case and([StoreFilter])
    case or([StoreFilter])

    package var tests: [ColumnTest] {
        switch self {
        case .test(let test): [test]
        case .and(let parts), .or(let parts): parts.flatMap(\.tests)
        }
    }

    /// The same condition without `<=>`, so that only `isNull` is true for NULL.
    package var withoutNullSafeTests: StoreFilter {
        switch self {
        case .and(let parts): return .and(parts.map(\.withoutNullSafeTests))
        case .or(let parts): return .or(parts.map(\.withoutNullSafeTests))
        case .test(var test):
            guard test.operation == .equalNullSafe else { return self }
            test.operation = .equal
            let isNull = ColumnTest(path: test.path, field: test.field, operation: .isNull)
            return test.isNegated ? .or([.test(isNull), .test(test)]) : .test(test)
        }
    }

    /// The text in `explain`, with Spark's names.
    package var summary: String {
        switch self {
        case .and(let parts): return "And(\(parts.map(\.summary).joined(separator: ",")))"
        case .or(let parts): return "Or(\(parts.map(\.summary).joined(separator: ",")))"
        case .test(let test):
            let shown = test.values.prefix(20).map(test.text)
            let rest = shown.count < test.values.count ? ["..."] : []
            let operands = ([test.field.name] + shown + rest).joined(separator: ",")
            let text = "\(test.operation.rawValue)(\(operands))"
            return test.isNegated ? "Not(\(text))" : text
        }
    }
}

/// Compares a column, or a field of a struct, with constants.
package struct ColumnTest: Hashable, Sendable {
    /// The raw values name the classes of `pyspark.sql.datasource`.
    package enum Operation: String, Sendable {
        case equal = "EqualTo"
        case equalNullSafe = "EqualNullSafe"
        case less = "LessThan"
        case atMost = "LessThanOrEqual"
        case greater = "GreaterThan"
        case atLeast = "GreaterThanOrEqual"
        case member = "In"
        case isNull = "IsNull"
        case isNotNull = "IsNotNull"
        case startsWith = "StringStartsWith"
        case endsWith = "StringEndsWith"
        case contains = "StringContains"

        package var isPattern: Bool {
            self == .startsWith || self == .endsWith || self == .contains
        }
    }

    /// As in `ScanColumn.path`.
    package var path: [Int]
    package var field: SQLField
    package var operation: Operation
    /// The values have the field's type.
    /// No value is NULL, NaN, infinite, invalid UTF-8 or beyond the year 9999.
    package var values: [SQLValue] = []
    package var isNegated = false

    /// One of the values. Bytes are hexadecimal, and times are in ISO form. An instant is in UTC.
    package func text(of value: SQLValue) -> String {
        switch value {
        case .integer(let number) where field.type == .boolean: return "\(number != 0)"
        case .integer(let days) where field.type == .date:
            return ValueText.string { ValueText.write(date: days, to: $0) }
        case .integer(let time) where field.type.isTimestamp:
            let text = ValueText.string { ValueText.write(timestamp: time, digits: 6, to: $0) }
            return field.type.isInstant ? text + "+00:00" : text
        case .integer(let number): return "\(number)"
        case .real(let number): return "\(number)"
        case .decimal(let digits):
            let scale = field.type.scale
            return ValueText.string { ValueText.write(decimal: digits, scale: scale, to: $0) }
        case .bytes(let bytes) where field.type == .bytes:
            return bytes.hexText
        default: return value.stringValue ?? ""
        }
    }
}

/// What a query offers to one scan of a store.
package struct StoreRequest: Hashable, Sendable {
    /// Conditions of the query. A row must satisfy all of them.
    package var filters: [StoreFilter] = []
    /// What follows from its other conditions, if the store compares values as the engine does.
    package var implied: [StoreFilter] = []
    /// For files: the conditions that `implied` follows from. They read the table's columns, and
    /// the index after those stands for any metadata.
    package var conditions: [BoundExpression] = []
    /// The number of rows that is enough, if the store decides all `filters`.
    package var limit: Int64?

    package init() {}
}

/// What a store does with a `StoreRequest`.
package struct StoreResponse: Sendable {
    /// The positions of the `filters` that the query must not apply again.
    package var decided: [Int] = []
    /// The filters that it uses, also those that only reduce what it reads.
    package var used: [StoreFilter] = []
    package var limit: Int64?

    package init() {}

    /// The text in `explain`.
    package var summary: String {
        let filters = "PushedFilters: [\(used.map(\.summary).joined(separator: ", "))]"
        return filters + (limit.map { ", PushedLimit: \($0)" } ?? "")
    }
}
