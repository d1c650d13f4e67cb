internal import MillraceConnectors
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// How the values of a Parquet column become those of a declared type.
enum ParquetConversion {
    case integer(ClosedRange<Int64>)
    /// From an integer or a decimal with this scale to any number.
    case exact(scale: Int)
    case real
    /// pandas stores an integer column with missing values as DOUBLE.
    case wholeReal(ClosedRange<Int64>)
    /// - Parameter changesZone: whether only one of the two types is an instant.
    case time(RowSchema.Resolution, ClosedRange<Int64>, changesZone: Bool)
    case bytes, text, uuid
    /// From JSON text to a nested type, or from text to an interval, as the sink writes them.
    case parsed
    /// From a value of this type to its text.
    case printed(SQLType)
    /// Only the levels are read, and each entry is NULL.
    case ignored

    /// Fails if the types do not fit.
    init?(from column: RowSchema.Column, to type: SQLType, in dialect: SQLDialect) {
        let stored = SQLType(column)
        switch (column.logicalType, column.type) {
        case (.list, _), (.map, _), (.row, _): return nil
        case (.date, _) where type == .date: self = .integer(dialect.dayRange)
        case (.time(let unit), _) where type.isTimeOfDay:
            self = .time(unit, 0...Civil.microsPerDay - 1, changesZone: false)
        case (.timestamp(let unit, let isUTC), _) where type.isTimestamp:
            self = .time(unit, dialect.microsRange, changesZone: isUTC != type.isInstant)
        case (.decimal(_, let scale), _) where type.isNumeric:
            guard scale <= 38 else { return nil }
            self = .exact(scale: scale)
        case (.timestamp(.nanoseconds, _), _) where type == .bigint,
            (.time(.nanoseconds), _) where type == .bigint:
            self = .integer(.min ... .max)
        case (.uuid, _) where type == .string: self = .uuid
        case (nil, .bool) where type == .boolean: self = .integer(0...1)
        case (nil, .int32) where type.isNumeric, (nil, .int64) where type.isNumeric:
            self = type.integerRange.map(Self.integer) ?? .exact(scale: 0)
        case (nil, .uint64) where type.isNumeric: self = .exact(scale: 0)
        case _ where stored.storage == .real && type.isNumeric && type.storage != .decimal:
            self = type.integerRange.map(Self.wholeReal) ?? .real
        case _ where stored.storage == .bytes && type == .bytes: self = .bytes
        case _ where stored.storage == .bytes && type == .string:
            // Spark's strings can have any bytes.
            self = dialect == .spark ? .bytes : .text
        case (nil, _) where stored == .string && (type.isNested || type.isInterval): self = .parsed
        case (.decimal(_, let scale), _) where type == .string:
            guard scale <= 38 else { return nil }
            self = .printed(.decimal(precision: 38, scale: scale))
        case _ where type == .string: self = .printed(stored)
        default: return nil
        }
    }
}

extension BadFile {
    init(_ field: ParquetField, doesNotFit type: SQLType) {
        let stored = SQLType(field.column)
        var fix = "declare it with the file's type, and CAST it in the query"
        if stored == .bytes, type.isInterval {
            fix = "Parquet's type INTERVAL is not supported, so write it as a number of seconds"
        } else if !stored.isNested {
            fix +=
                "; if the files differ, declare it as STRING, which also reads numbers, Booleans, "
                + "dates and times as their text"
        }
        var shown = "\(stored)"
        if case .decimal(let precision, let scale) = field.column.logicalType {
            shown = "DECIMAL(\(precision), \(scale))"
            if scale > 38 { fix = "a scale above 38 is not supported, so leave the column out" }
        }
        self.init(
            "the column '\(field.path)' is \(shown) in the file, and cannot be read as \(type); "
                + fix)
    }
}
