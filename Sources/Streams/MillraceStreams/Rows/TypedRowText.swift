package import MillraceBase

// Typed rows as JSON, for people and for readers that take only JSON.
extension TypedRow {
    /// A typed row as a JSON object without its null fields; nil for any other record.
    package static func json(of record: Bytes) -> [UInt8]? {
        guard isTyped(record) else { return nil }
        do { return try json(ofTyped: record, omitsNulls: true) } catch { return nil }
    }

    /// A typed row as JSON, and any other record as it is.
    package static func readable(_ record: [UInt8]) -> [UInt8] {
        record.withUnsafeBufferPointer { json(of: $0) } ?? record
    }

    /// - Parameter record: one for which `isTyped` holds.
    package static func json(ofTyped record: Bytes, omitsNulls: Bool) throws(RowError) -> [UInt8] {
        let (header, fields) = try header(of: record)
        var out = ByteWriter()
        try out.writeJSON(
            Bytes(rebasing: record[header.count...]), of: TypedField("", .row, parts: fields),
            omitsNulls: omitsNulls)
        return out.array()
    }
}

extension SinkBatch {
    /// The same batch with JSON in place of typed rows.
    package var withJSONRows: SinkBatch {
        SinkBatch(partition: partition, from: from, to: to) { body in
            try forEach { record in
                guard let json = record.value.flatMap({ TypedRow.json(of: $0) }) else {
                    return try body(record)
                }
                try json.withUnsafeBufferPointer {
                    try body(
                        SinkRecord(
                            offset: record.offset, key: record.key, value: $0, time: record.time))
                }
            }
        }
    }
}

extension ByteWriter {
    /// Spells the value as the SQL format `json` does.
    package mutating func writeJSON(_ value: TypedValue, as field: TypedField) throws(RowError) {
        guard !value.isNull else { return writeText("null") }
        switch field.kind {
        case .float, .double:
            guard let real = value.real else { throw .damaged }
            let text = Self.text(of: real, isFloat: field.kind == .float)
            writeText(real.isFinite ? text : "\"\(text)\"")
        case .decimal, .integer:
            guard let number = value.wideInteger else { throw .damaged }
            writeText(number.decimalText(scale: field.scale))
        case .bool, .interval, .date, .time, .timestamp, .instant:
            guard let number = value.integer else { throw .damaged }
            writeText(Self.json(of: number, field.kind))
        case .string, .bytes, .json, .row, .list, .map:
            guard let content = value.content else { throw .damaged }
            switch field.kind {
            case .string: writeJSON(string: content)
            case .bytes: writeText("\"\(Base64.encode(Array(content)))\"")
            case .json: writeBytes(UnsafeRawBufferPointer(content))
            default: try writeJSON(content, of: field, omitsNulls: false)
            }
        }
    }

    fileprivate mutating func writeJSON(
        _ content: Bytes, of field: TypedField, omitsNulls: Bool
    ) throws(RowError) {
        writeText(field.kind == .list ? "[" : "{")
        var values = TypedValues(content)
        var isFirst = true
        if field.kind == .row {
            for part in field.parts {
                let value = try values.next()
                if omitsNulls, value.isNull { continue }
                if !isFirst { writeText(",") }
                isFirst = false
                Array(part.name.utf8).withUnsafeBufferPointer { writeJSON(string: $0) }
                writeText(":")
                try writeJSON(value, as: part)
            }
            guard values.isAtEnd else { throw .damaged }
        }
        while !values.isAtEnd {
            if !isFirst { writeText(",") }
            isFirst = false
            if field.kind == .map {
                var key = ByteWriter()
                try key.writeJSON(values.next(), as: field.parts[0])
                key.array().withUnsafeBufferPointer { text in
                    guard text.first == UInt8(ascii: "\"") else { return writeJSON(string: text) }
                    writeBytes(UnsafeRawBufferPointer(text))
                }
                writeText(":")
            }
            try writeJSON(values.next(), as: field.parts[field.parts.count - 1])
        }
        writeText(field.kind == .list ? "]" : "}")
    }

    mutating func writeJSON(string: Bytes) {
        writeText("\"")
        for byte in string {
            switch Unicode.Scalar(byte) {
            case "\"": writeText("\\\"")
            case "\\": writeText("\\\\")
            case "\n": writeText("\\n")
            case "\r": writeText("\\r")
            case "\t": writeText("\\t")
            case ..<" ": writeText("\\u00\(byte >> 4)\(String(byte & 15, radix: 16))")
            default: writeInteger(byte)
            }
        }
        writeText("\"")
    }

    static func text(of real: Double, isFloat: Bool) -> String {
        guard real.isFinite else { return real.isNaN ? "NaN" : real < 0 ? "-Infinity" : "Infinity" }
        return isFloat ? "\(Float(real))" : "\(real)"
    }

    private static func json(of number: Int64, _ kind: TypedField.Kind) -> String {
        switch kind {
        case .bool: return number == 0 ? "false" : "true"
        case .date: return "\"\(CivilDate(daysSince1970: Int64(Int32(clamping: number))).text)\""
        case .time: return "\"\(time(number))\""
        case .timestamp, .instant:
            let day: Int64 = 86_400_000_000
            let date = CivilDate(daysSince1970: floorDivide(number, day)).text
            return "\"\(date)T\(time(floorModulo(number, day)))\(kind == .instant ? "Z" : "")\""
        default: return "\(number)"
        }
    }

    private static func time(_ micros: Int64) -> String {
        let (seconds, rest) = micros.quotientAndRemainder(dividingBy: 1_000_000)
        let clock = CivilDate.clockText(seconds: seconds)
        guard rest != 0 else { return clock }
        return "\(clock).\(rest % 1000 == 0 ? (rest / 1000).padded(3) : rest.padded(6))"
    }
}
