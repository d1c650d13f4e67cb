internal import MillraceStreamCore
internal import SQLPython
internal import SQLValues
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// Writes the rows of each process as data files of a table, which only the driver commits, or as
/// documents.
struct StoreWrite: CommittedWrite {
    struct Description: Codable {
        var call: [String: String]
        /// A `DataType` of Spark Connect.
        var schema: [UInt8]
        /// A `PartWriter` of _millrace/stores/base.py.
        var part: [UInt8]
    }

    let given: Description
    let writer: DataSourceSink.Writer

    func description() throws -> [UInt8] { try WriteDescription(store: given).json }

    func store(_ rows: StoredRows, process: Int, isCancelled: () -> Bool) throws -> [UInt8] {
        let cursor = StoredRows.Cursor(rows)
        return try writer.write(part: given.part) { cursor.advance() ? cursor.row : nil }
    }

    func commit(_ results: [[UInt8]]) throws { try writer.commit(results) }
}

extension StoreWrite {
    init(_ given: Description, _ context: ScanContext) throws {
        let schema = try SparkField(dataType: try ProtoMessage(given.schema[...])).fields
        let format = PythonFormat(
            DataSourceCall(given.call), schema: schema, isStream: false, in: context.environment)
        self.init(given: given, writer: try format.openForParts(isCancelled: context.isCancelled))
    }
}
