/// A name in a script.
package struct Identifier: Hashable, Sendable {
    package var text: String
    package var position: SourcePosition?

    package init(_ text: String, at position: SourcePosition? = nil) {
        (self.text, self.position) = (text, position)
    }
}

/// An entry of `WITH (…)`, or a `SET` statement.
package struct SQLOption: Hashable, Sendable {
    package var key: String
    /// May contain `${secret:NAME}`, which only connectors resolve.
    package var value: String
    package var position: SourcePosition?

    package init(_ key: String, _ value: String, at position: SourcePosition? = nil) {
        (self.key, self.value, self.position) = (key, value, position)
    }
}

/// What a connector needs to know about a table. Computed columns and the watermark are not here:
/// they are relations above the scan.
package struct TableDefinition: Hashable, Sendable {
    /// A column that comes from a record's timestamp, offset, headers and so on.
    package struct Metadata: Hashable, Sendable {
        package var field: SQLField
        package var key: String
        /// Whether `INSERT` leaves it out.
        package var isVirtual: Bool

        package init(_ field: SQLField, key: String, isVirtual: Bool) {
            (self.field, self.key, self.isVirtual) = (field, key, isVirtual)
        }
    }

    package var name: Identifier
    /// The columns that the format reads and writes.
    package var columns: [SQLField]
    package var metadata: [Metadata] = []
    /// Indices into `columns`.
    package var primaryKey: [Int] = []
    /// The indices of the columns that are declared NOT NULL.
    package var requiredColumns: Set<Int> = []
    /// The indices of the columns in `PARTITIONED BY`.
    package var partitionColumns: [Int] = []
    package var options: [SQLOption] = []

    package init(name: Identifier, columns: [SQLField]) {
        (self.name, self.columns) = (name, columns)
    }

    package subscript(option key: String) -> String? { options.last { $0.key == key }?.value }

    /// The columns of the rows that a sink receives: `columns`, then metadata that is not virtual.
    package var writtenColumns: [SQLField] {
        columns + metadata.filter { !$0.isVirtual }.map(\.field)
    }
}

/// What the planner needs from the world outside a script.
package protocol ScriptEnvironment {
    /// The `CREATE TABLE` statement that fits the topic with this name; nil if there is none.
    func inferredDeclaration(of topic: String) throws(ScriptError) -> String?
    /// The topics that can be read without a declaration.
    func topicNames() -> [String]
    /// Checks a table's connector, format, options and metadata.
    /// - Returns: warnings.
    func check(_ table: TableDefinition) throws(ScriptError) -> [String]
    /// Reads the annotations of the Python function at `path`.
    func pythonFunction(
        _ name: String, path: String, settings: QuerySettings
    ) throws(ScriptError) -> PythonFunction
}

/// The settings that `SET` and the command line give a query.
package struct QuerySettings: Hashable, Sendable {
    /// Whether the query reads to the end of its input and writes only final rows.
    package var isBounded = false
    /// `table.local-time-zone`.
    package var timeZone = "UTC"
    /// `table.exec.state.ttl` in milliseconds; nil keeps state forever.
    package var stateTTL: Int64?
    /// `table.exec.source.idle-timeout` in milliseconds; nil waits for idle partitions.
    package var idleTimeout: Int64? = 30_000
    /// `pipeline.bad-records` is `dead-letter`.
    package var keepsBadRecords = false
    /// `state.backend.type` is `rocksdb`.
    package var keepsStateOnDisk = false
    /// `pipeline.name`.
    package var jobName: String?
    /// `python.executable`.
    package var pythonExecutable = "python3"
    /// `python.files`, relative to the script.
    package var pythonFiles: [String] = []

    package init() {}
}

/// A planned `SELECT`, `INSERT` or statement set.
package struct QueryPlan: Sendable {
    /// Where the rows of one relation go.
    package struct Output: Sendable {
        /// Nil for a `SELECT`. Otherwise the relation has the table's `writtenColumns`.
        package var table: TableDefinition?
        package var relation: Relation

        package init(_ relation: Relation, into table: TableDefinition?) {
            (self.relation, self.table) = (relation, table)
        }
    }

    package var outputs: [Output]
    package var settings: QuerySettings
    package var warnings: [String] = []

    package init(_ outputs: [Output], settings: QuerySettings) {
        (self.outputs, self.settings) = (outputs, settings)
    }
}
