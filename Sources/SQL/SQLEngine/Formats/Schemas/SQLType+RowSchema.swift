internal import MillraceSchemas
package import MillraceStreams
package import SQLValues

extension SQLType {
    /// The type that holds the values of a column.
    package init(_ column: RowSchema.Column) {
        switch (column.logicalType, column.type) {
        case (.date, _): self = .date
        case (.time(let unit), _): self = .time(precision: unit == .milliseconds ? 3 : 6)
        case (.timestamp(let unit, let isUTC), _):
            let digits = unit == .milliseconds ? 3 : 6
            self = isUTC ? .timestampLTZ(precision: digits) : .timestamp(precision: digits)
        case (.decimal(let precision, let scale), _):
            // A file can declare more digits than any decimal has.
            let isValid = (1...38).contains(precision) && (0...precision).contains(scale)
            self = isValid ? .decimal(precision: precision, scale: scale) : .double
        case (.binary, _): self = .bytes
        case (.list(let element), _): self = .array(SQLType(element))
        case (.map(let key, let value), _): self = .map(key: SQLType(key), value: SQLType(value))
        case (.row(let fields), _): self = .row(fields.map { SQLField($0.name, SQLType($0)) })
        case (_, .bool): self = .boolean
        case (_, .int32): self = .int
        case (_, .int64): self = .bigint
        case (_, .uint64): self = .decimal(precision: 20, scale: 0)
        case (_, .float): self = .float
        case (_, .double): self = .double
        case (_, .timestamp): self = .timestampLTZ(precision: 3)
        case (_, .string), (_, .decimal), (_, .json): self = .string
        }
    }
}

extension SQLType {
    /// The column with this type's values. Its nested parts can be null.
    package func column(named name: String, isOptional: Bool = true) -> RowSchema.Column {
        let unit: RowSchema.Resolution = timePrecision <= 3 ? .milliseconds : .microseconds
        var column: RowSchema.Column
        switch self {
        case .boolean: column = .init(name, .bool)
        case .tinyint, .smallint, .int: column = .init(name, .int32)
        case .bigint: column = .init(name, .int64)
        case .float: column = .init(name, .float)
        case .double: column = .init(name, .double)
        case .decimal(let precision, let scale):
            column = .init(name, .decimal, as: .decimal(precision: precision, scale: scale))
        case .null, .string, .dayTimeInterval, .yearMonthInterval: column = .init(name, .string)
        case .bytes, .calendarInterval: column = .init(name, .string, as: .binary)
        case .date: column = .init(name, .int32, as: .date)
        case .time: column = .init(name, .int64, as: .time(unit))
        case .timestamp, .timestampLTZ:
            column = .init(name, .int64, as: .timestamp(unit, isUTC: isInstant))
        case .row(let fields):
            column = .init(name, .json, as: .row(fields.map { $0.type.column(named: $0.name) }))
        case .array(let element):
            column = .init(name, .json, as: .list(element: element.column(named: "element")))
        case .map(let key, let value):
            let keys = key.column(named: "key", isOptional: false)
            column = .init(name, .json, as: .map(key: keys, value: value.column(named: "value")))
        }
        column.isOptional = isOptional
        return column
    }
}
