internal import MillraceBase
internal import MillraceSQLite
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkRuntime

/// Converts between Spark's values and SQLite's.
///
/// Tables are written as Spark writes them with the xerial driver. They are read with the same
/// types, unless such a type would lose a part of the value, as `int` does for `INTEGER`.
struct SQLiteTypes: Sendable {
    private static let dayMicros: Int64 = 86_400_000_000
    private static let julianDayOf1970 = 2_440_587.5

    let zone: ZoneRules
    let writesTimesAsText: Bool
    /// Whether an integer time counts seconds, not milliseconds.
    let countsSeconds: Bool
    let prefersWallTimes: Bool

    private var unitMicros: Int64 { countsSeconds ? 1_000_000 : 1000 }

    // MARK: Writing

    static func declaration(of type: SQLType) -> String? {
        switch type {
        case .boolean: "BIT(1)"
        case .tinyint: "BYTE"
        case .smallint, .int: "INTEGER"
        case .bigint: "BIGINT"
        case .float: "REAL"
        case .double: "DOUBLE PRECISION"
        case .decimal(let precision, let scale): "DECIMAL(\(precision),\(scale))"
        case .string: "TEXT"
        case .bytes: "BLOB"
        case .date: "DATE"
        case .timestamp, .timestampLTZ: "TIMESTAMP"
        default: nil
        }
    }

    /// The values of a `TypedRow` have the encoding of stored rows, so most are copied.
    func encoding(of fields: [SQLField]) -> JDBCEncoding {
        let columns = fields.map {
            RowSchema.Column($0.name, storedType(of: $0.type), isOptional: true)
        }
        let isConverted = fields.map { $0.type.isTemporal || $0.type.storage == .decimal }
        return JDBCEncoding(schema: RowSchema(columns: columns)) {
            let header = TypedRow.header(columns.map { TypedField($0) })
            let out = ValueWriter()
            header.withUnsafeBufferPointer { out.append(raw: $0) }
            return { cursor in
                out.reset(to: header.count)
                for (index, cell) in cursor.cells.enumerated() {
                    guard isConverted[index] else {
                        out.append(raw: cell)
                        continue
                    }
                    var reader = ValueReader(cell)
                    out.append(stored(reader.value(fields[index].type), fields[index].type))
                }
                return out.bytes
            }
        }
    }

    private func storedType(of type: SQLType) -> RowSchema.ColumnType {
        switch type {
        case .string, .bytes, .decimal: .string
        case .float, .double: .double
        case .date, .timestamp, .timestampLTZ: writesTimesAsText ? .string : .int64
        default: .int64
        }
    }

    /// - Parameter type: A decimal or a time.
    private func stored(_ value: SQLValue, _ type: SQLType) -> SQLValue {
        guard case .decimal(let digits) = value, case .decimal(_, let scale) = type else {
            return value.integerValue.map { stored(time: $0, type) } ?? value
        }
        return .string(ValueText.string { ValueText.write(decimal: digits, scale: scale, to: $0) })
    }

    private func stored(time: Int64, _ type: SQLType) -> SQLValue {
        guard writesTimesAsText else {
            // The limit is beyond Spark's dates, and prevents an overflow.
            let days = min(max(time, -100_000_000), 100_000_000)
            let wall = type == .date ? days * Self.dayMicros : time
            let instant = type.isInstant ? time : zone.instantMicros(ofWall: wall)
            return .integer(floorDivide(instant, unitMicros))
        }
        if type == .date {
            return .string(ValueText.string { ValueText.write(date: time, to: $0) })
        }
        let wall = type.isInstant ? zone.wallMicros(ofInstant: time) : time
        let digits = wall % 1000 == 0 ? 3 : 6
        let text = ValueText.string { ValueText.write(timestamp: wall, digits: digits, to: $0) }
        // An hour that a change of the clocks repeats needs more than the local time.
        guard type.isInstant, zone.instantMicros(ofWall: wall) != time else { return .string(text) }
        return .string(
            ValueText.string { ValueText.write(timestamp: time, digits: digits, to: $0) } + "Z")
    }

    // MARK: Reading

    /// - Returns: nil if the declaration does not limit the column's values.
    func type(declaredAs declaration: String) -> SQLType? {
        let name = String(declaration.prefix { $0 != "(" }).trimmed.uppercased()
        let sizes = declaration.matches(of: /[(,]\s*([0-9]{1,4})/).compactMap { Int($0.1) }
        func has(_ words: String...) -> Bool { words.contains { name.contains($0) } }
        switch name {
        case "BOOLEAN", "BOOL": return .boolean
        case "BIT" where sizes.first ?? 1 == 1: return .boolean
        case "BYTE", "TINYINT", "SMALLINT", "INT2": return .int
        case "DATE": return .date
        case "TIMESTAMP", "DATETIME":
            return prefersWallTimes ? .timestamp(precision: 6) : .timestampLTZ(precision: 6)
        case "DECIMAL", "NUMERIC":
            guard let precision = sizes.first, precision > 0 else {
                return .decimal(precision: 38, scale: 18)
            }
            let scale = min(sizes.dropFirst().first ?? 0, precision, 38)
            return .decimal(precision: min(precision, 38), scale: scale)
        case _ where has("INT"): return .bigint
        case _ where has("CHAR", "CLOB", "TEXT"): return .string
        case _ where has("BLOB", "BINARY"): return .bytes
        case _ where has("REAL", "FLOA", "DOUB"): return .double
        default: return nil
        }
    }

    /// The type of a column that has values of `type`, and also `value`.
    static func widened(_ type: SQLType?, for value: SQLiteValue) -> SQLType? {
        let order: [SQLType?] = [nil, .bigint, .double, .string, .bytes]
        let rank =
            switch value {
            case .null: 0
            case .integer: 1
            case .real: 2
            case .text: 3
            case .blob: 4
            }
        return order[max(rank, order.firstIndex(of: type) ?? 0)]
    }

    /// Any column can hold any value. One that does not fit is an error, where the driver would
    /// return 0 or a part of it.
    /// - Parameter isCustom: Whether the type is from `customSchema`.
    func value(
        _ stored: SQLiteValue, of field: SQLField, isCustom: Bool = false
    ) throws(ConnectorError) -> SQLValue {
        if let value = value(stored, as: field.type) { return value }
        if isCustom, let value = Self.number(stored, as: field.type) { return value }
        throw .unfitValue(
            String(decoding: Self.text(of: stored), as: UTF8.self), in: field.name, field.type)
    }

    private func value(_ stored: SQLiteValue, as type: SQLType) -> SQLValue? {
        switch (stored, type) {
        case (.null, _): return .null
        case (_, .string), (_, .bytes): return .bytes(Self.text(of: stored))
        case (.integer(let number), .bigint): return .integer(number)
        case (.real(let number), .bigint): return Int64(exactly: number).map(SQLValue.integer)
        case (.integer(let number), .int):
            return Int32(exactly: number) == nil ? nil : .integer(number)
        case (.integer(let number), .boolean): return .boolean(number != 0)
        case (.text(let text), .boolean):
            return text.withUnsafeBufferPointer(ValueText.parseBoolean).map(SQLValue.boolean)
        case (.integer(let number), .double): return .real(Double(number))
        case (.real(let number), .double): return .real(number)
        case (.blob, _): return nil
        case (_, .decimal(let precision, let scale)):
            return Self.text(of: stored).withUnsafeBufferPointer {
                ValueText.parseDecimal($0, precision: precision, scale: scale)
            }.map(SQLValue.decimal)
        case (_, .date), (_, .timestamp), (_, .timestampLTZ):
            guard let (micros, isInstant) = time(stored) else { return nil }
            if type.isInstant {
                return .integer(isInstant ? micros : zone.instantMicros(ofWall: micros))
            }
            let wall = isInstant ? zone.wallMicros(ofInstant: micros) : micros
            return .integer(type == .date ? floorDivide(wall, Self.dayMicros) : wall)
        default: return nil
        }
    }

    /// Converts between numbers, and from text. An integer loses the fraction.
    private static func number(_ stored: SQLiteValue, as type: SQLType) -> SQLValue? {
        let text = text(of: stored)
        guard let real = text.withUnsafeBufferPointer(ValueText.parseDouble) else { return nil }
        if type.storage == .real { return .real(type == .float ? Double(Float(real)) : real) }

        let exact = text.withUnsafeBufferPointer(ValueText.parseInteger)
        guard let whole = exact ?? Int64(exactly: real.rounded(.towardZero)),
            type.integerRange?.contains(whole) == true
        else { return nil }
        return .integer(whole)
    }

    /// The value of a filter on a number or on text.
    static func parameter(_ value: SQLValue) -> SQLiteValue {
        switch value {
        case .integer(let number): .integer(number)
        case .real(let number): .real(number)
        case .bytes(let text): .text(text)
        default: .null
        }
    }

    /// Reads Unix time, a Julian day or ISO text.
    private func time(_ stored: SQLiteValue) -> (micros: Int64, isInstant: Bool)? {
        let secondsMax: Int64 = 400_000_000_000
        switch stored {
        case .integer(let count) where count.magnitude < secondsMax * 1_000_000 / unitMicros:
            return (count * unitMicros, true)
        case .real(let day) where (0...5_373_485).contains(day):
            return (Int64(((day - Self.julianDayOf1970) * 86_400_000).rounded()) * 1000, false)
        case .text(let text):
            guard let (wall, offset) = text.withUnsafeBufferPointer(ISOTime.timestamp) else {
                return nil
            }
            return (wall - (offset ?? 0) * 1_000_000, offset != nil)
        default: return nil
        }
    }

    private static func text(of stored: SQLiteValue) -> [UInt8] {
        switch stored {
        case .null: []
        case .integer(let number): Array("\(number)".utf8)
        case .real(let number): Array("\(number)".utf8)
        case .text(let bytes), .blob(let bytes): bytes
        }
    }
}
