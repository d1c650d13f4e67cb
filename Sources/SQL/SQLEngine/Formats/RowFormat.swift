package import MillraceStreams
package import SQLValues

/// How rows are stored in the keys or values of records.
package struct RowFormat: Hashable, Sendable {
    /// The value of the option `format`, or a variant of it.
    package enum Kind: Hashable, Sendable {
        case json, csv, raw
        /// The JSON objects of strings that a file source creates from CSV rows.
        case parsedCSV
    }

    package var kind: Kind
    /// Whether a malformed record is skipped, and a field that does not fit its type is NULL.
    package var ignoresErrors = false
    /// The full name of the option behind `ignoresErrors`, for error messages.
    package var ignoreOption: String?
    package var failsOnMissingField = false
    package var omitsNulls = false
    /// Whether a `T` separates the date and the time.
    package var writesISOTimestamps = false
    /// Nil is a comma, or in files the separator that is detected.
    package var delimiter: UInt8?
    package var quote: UInt8? = UInt8(ascii: "\"")
    package var elementDelimiter = UInt8(ascii: ";")
    package var nullLiteral = ""
    package var allowsComments = false
    package var isLittleEndian = false

    package init(_ kind: Kind) { self.kind = kind }

    /// Creates a decoder for records with these fields.
    package func decoder(_ fields: [SQLField], into targets: [FieldTarget]) -> any RowDecoder {
        switch kind {
        case .json: JSONRowDecoder(fields, targets: targets, format: self)
        case .csv, .parsedCSV: CSVRowDecoder(fields, targets: targets, format: self)
        case .raw: RawFormat(self, column: targets.first?.column)
        }
    }

    /// Creates an encoder for rows with these fields.
    package func encoder(_ fields: [SQLField]) -> any RowEncoder {
        switch kind {
        case .json:
            JSONRowEncoder(
                fields, style: writesISOTimestamps ? .output : .sql, omitsNulls: omitsNulls)
        case .csv, .parsedCSV: CSVRowEncoder(fields, format: self)
        case .raw: RawFormat(self, column: nil)
        }
    }
}

/// A column that a decoder fills.
package struct FieldTarget {
    /// An index into the record's fields, followed by field indices into nested ROWs.
    package var path: [Int]
    package var column: Column

    package init(path: [Int], column: Column) { (self.path, self.column) = (path, column) }
}

/// What a decoder has found in a record.
package enum DecodedRecord {
    case row
    /// A row in which fields that did not fit their types are NULL.
    case repairedRow
    /// No row, as in a comment.
    case nothing
}

/// Reads records into columns.
package protocol RowDecoder: AnyObject {
    /// Sets one row of all target columns.
    func decode(_ bytes: Bytes, into row: Int) throws(DataError) -> DecodedRecord
}

/// Writes rows as records.
package protocol RowEncoder: AnyObject {
    /// Appends a row's bytes, without a line ending.
    func append(_ columns: [Column], at row: Int, to out: ValueWriter)
}

extension DataError {
    /// The error for a field that does not fit its type. It shows the start of the value.
    static func unfit(_ value: Bytes, field: String, type: SQLType, fix: String = "") -> DataError {
        var text = String(decoding: value.prefix(60), as: UTF8.self)
        if value.count > 60 { text += "…" }
        return DataError("field '\(field)': \(text) is not a valid \(type)\(fix)")
    }
}
