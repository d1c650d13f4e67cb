internal import MillraceBase

/// Reads typed rows for a `RowReader`. Fields are matched by name, and a value that was written
/// with another type is converted if it keeps its meaning.
final class TypedRowDecoder {
    /// What happens to one stored field.
    private struct Step {
        enum Action { case skip, copy, convert, parse }

        var action = Action.skip
        var column = 0
        var type = RowSchema.ColumnType.json
        var isNested = false
    }

    private final class Buffer {
        var out = ByteWriter()
        var bytes: Bytes { out.withBytes { $0.assumingMemoryBound(to: UInt8.self) } }
    }

    private let types: [RowSchema.ColumnType]
    private let wanted: [TypedField]
    private var header: [UInt8] = []
    private var stored: [TypedField] = []
    /// Not an array, whose references would be counted for every row.
    private var steps = UnsafeMutableBufferPointer<Step>.allocate(capacity: 0)
    /// These have one element for each column.
    private let decimals: UnsafeMutablePointer<Int128>
    private let converted: [Buffer]
    private lazy var texts = types.map { _ in (scalar: JSONWriter(.rows), nested: Buffer()) }

    init(_ schema: RowSchema) {
        types = schema.columns.map(\.type)
        wanted = schema.columns.map { TypedField($0) }
        decimals = .allocate(capacity: types.count)
        decimals.initialize(repeating: 0, count: types.count)
        converted = types.map { _ in Buffer() }
    }

    deinit {
        decimals.deallocate()
        steps.deallocate()
    }

    /// - Parameter parse: reads a field that was stored as JSON text.
    func read(
        _ row: Bytes, into values: UnsafeMutablePointer<RowReader.Value>,
        parse: (Bytes, RowSchema.ColumnType) -> RowReader.Value?
    ) throws(RowError) {
        guard var rest = TypedRow.values(of: row, after: header) else {
            try plan(for: row)
            return try read(row, into: values, parse: parse)
        }
        values.update(repeating: .null, count: types.count)
        let steps = steps
        for index in steps.indices {
            let step = steps[index]
            var field = try rest.next()
            guard step.action != .skip, !field.isNull else { continue }
            if step.action == .convert { field = try convert(field, at: index, for: step.column) }
            let value: RowReader.Value?
            if step.action == .parse {
                value = field.content.flatMap { $0.count > 0 ? parse($0, step.type) : nil }
            } else if step.isNested {
                value = field.content == nil ? nil : .text(field.bytes)
            } else {
                value = field.read(as: step.type, scratch: decimals + step.column)
            }
            guard let value else {
                throw RowError(
                    column: wanted[step.column].name, cause: "the value is not a valid \(step.type)"
                )
            }
            values[step.column] = value
        }
        guard rest.isAtEnd else { throw .damaged }
    }

    /// The JSON of a value that `read` has returned. It is valid until the next `read`.
    func json(of value: RowReader.Value, at column: Int) -> Bytes? {
        if case .text(let text) = value, !wanted[column].kind.isNested || text[0] < 128 {
            return text
        }
        switch value {
        case .null: return nil
        case .bool(let flag): return texts[column].scalar.text(of: flag)
        case .int(let number): return texts[column].scalar.text(of: number)
        case .uint(let number): return texts[column].scalar.text(of: number)
        case .double(let number):
            return texts[column].scalar.text(of: number, isFloat: types[column] == .float)
        case .string(let text): return texts[column].scalar.text(ofString: text)
        case .text(let nested):
            let buffer = texts[column].nested
            var values = TypedValues(nested)
            buffer.out.reset()
            do { try buffer.out.writeJSON(values.next(), as: wanted[column]) } catch { return nil }
            return buffer.bytes
        }
    }

    private func plan(for row: Bytes) throws(RowError) {
        (header, stored) = try TypedRow.header(of: row)
        // PySpark rows can have two columns with one name.
        var unused = Dictionary(grouping: wanted.indices.reversed()) { wanted[$0].name }
        let planned: [Step] = stored.map { field in
            guard let column = unused[field.name]?.popLast() else { return Step() }
            var action = field == wanted[column] ? Step.Action.copy : .convert
            if field.kind == .json, action == .convert { action = .parse }
            return Step(
                action: action, column: column, type: types[column],
                isNested: wanted[column].kind.isNested)
        }
        steps.deallocate()
        steps = .allocate(capacity: planned.count)
        _ = steps.initialize(fromContentsOf: planned)
    }

    // MARK: Rows from before a change of the columns

    private func convert(
        _ value: TypedValue, at index: Int, for column: Int
    ) throws(RowError) -> TypedValue {
        let buffer = converted[column]
        buffer.out.reset()
        do { try Self.convert(value, stored[index], to: wanted[column], &buffer.out) } catch {
            throw RowError(column: wanted[column].name, cause: error.cause)
        }
        var values = TypedValues(buffer.bytes)
        return try values.next()
    }

    private static func convert(
        _ value: TypedValue, _ old: TypedField, to new: TypedField, _ out: inout ByteWriter
    ) throws(RowError) {
        guard !value.isNull else { return out.writeInteger(0 as UInt8) }
        switch (old.kind, new.kind) {
        case (_, .json):
            var text = ByteWriter()
            try text.writeJSON(value, as: old)
            return text.withBytes { out.writeTyped(bytes: $0) }
        case (.row, .row), (.list, .list), (.map, .map):
            var parts = ByteWriter()
            try convertParts(of: value, old, to: new, &parts)
            return parts.withBytes { out.writeTyped(bytes: $0) }
        case (.integer, .integer), (.integer, .decimal), (.decimal, .integer), (.decimal, .decimal):
            if let number = value.wideInteger.flatMap({ rescaled($0, from: old.scale, to: new) }) {
                return out.writeTyped(integer: number)
            }
        case (.integer, .float), (.integer, .double), (.decimal, .float), (.decimal, .double):
            let text = value.wideInteger.map { $0.decimalText(scale: old.scale) }
            if let real = text.flatMap({ Double($0) }) { return out.writeTyped(real: real) }
        case (.float, .double), (.double, .float), (.string, .bytes), (.timestamp, .instant),
            (.instant, .timestamp), (new.kind, _):
            return out.writeBytes(UnsafeRawBufferPointer(value.bytes))
        default: break
        }
        throw RowError(
            column: nil,
            cause: "the value was written as \(old.typeName) and does not fit \(new.typeName); "
                + "restore the column's type until the sink has written its backlog")
    }

    private static func convertParts(
        of value: TypedValue, _ old: TypedField, to new: TypedField, _ out: inout ByteWriter
    ) throws(RowError) {
        guard let content = value.content else { throw .damaged }
        var rest = TypedValues(content)
        var parts = [TypedValue]()
        while !rest.isAtEnd { parts.append(try rest.next()) }
        guard old.kind == .row else {
            for (index, part) in parts.enumerated() {
                let position = index % old.parts.count
                try convert(part, old.parts[position], to: new.parts[position], &out)
            }
            return
        }
        guard parts.count == old.parts.count else { throw .damaged }
        for field in new.parts {
            if let index = old.parts.firstIndex(where: { $0.name == field.name }) {
                try convert(parts[index], old.parts[index], to: field, &out)
            } else {
                out.writeInteger(0 as UInt8)
            }
        }
    }

    /// - Returns: nil if digits would be lost.
    private static func rescaled(_ number: Int128, from scale: Int, to field: TypedField) -> Int128?
    {
        func power(_ exponent: Int) -> Int128 {
            (0..<min(exponent, 38)).reduce(1 as Int128) { value, _ in value * 10 }
        }
        let factor = power(abs(field.scale - scale))
        let (result, isInexact): (Int128, Bool) =
            field.scale >= scale
            ? number.multipliedReportingOverflow(by: factor)
            : (number / factor, number % factor != 0)
        let fits = field.kind == .integer || result.magnitude < power(field.precision).magnitude
        return fits && !isInexact ? result : nil
    }
}

extension TypedField {
    fileprivate var typeName: String {
        kind == .decimal ? "decimal(\(precision), \(scale))" : "\(kind)"
    }
}
