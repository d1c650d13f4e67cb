internal import MillraceBase
package import MillraceConnectors
package import SQLLanguage
package import SQLValues
package import SparkWire

/// What a source needs from its query.
package struct ScanContext {
    package var settings: QuerySettings
    package let environment: QueryEnvironment
    /// Set for the static side of a join.
    package var trigger: EnclosingTrigger?
    /// Set if executors could run lanes of the query.
    var provenance: QueryProvenance?
    /// False in an executor, which gets splits or rows of its tables from the driver.
    var opensTables = true
    /// The sources that have taken filters from the plan.
    var filteredSources: [TableDefinition: any BatchSource] = [:]
    /// Set by the batch query that has planned the relation.
    var measured: MeasuredTables?
    let creationTime = SystemClock.milliseconds()
    package let isCancelled: @Sendable () -> Bool

    /// The `current_timestamp` of a batch query, in Unix milliseconds.
    var time: Int64 { trigger?.time ?? creationTime }
}

extension ScanContext {
    /// For a table that is opened outside a query.
    package init(
        settings: QuerySettings, environment: QueryEnvironment,
        isCancelled: @escaping @Sendable () -> Bool
    ) {
        self.settings = settings
        self.environment = environment
        self.isCancelled = isCancelled
    }
}

/// What the static side of a join shares with its streaming query.
package struct EnclosingTrigger {
    /// The `current_timestamp`, in Unix milliseconds.
    let time: Int64
    let route: ClusterChoice.Route
    package let files: [TableDefinition: any StaticFileSource]
}

/// Creates the sources of the tables that are neither topics nor rows of the session.
package protocol TableSources: Sendable {
    func batch(
        _ table: TableDefinition, _ context: ScanContext
    ) throws(SparkError) -> (any BatchSource)?
    func stream(
        _ table: TableDefinition, _ context: ScanContext
    ) throws(SparkError) -> (any StreamSource)?
    func staticFiles(
        _ table: TableDefinition, _ context: ScanContext
    ) throws(SparkError) -> any StaticFileSource
    /// The scan with which an executor reads the splits of a `ScanPlan`.
    /// - Parameter request: What the driver has offered to the table.
    func scan(
        of table: ScannedTable, shared: [UInt8], request: StoreRequest?, _ context: ScanContext
    ) throws -> any Scan
    /// The write with which an executor stores its rows.
    func write(_ description: [UInt8], _ context: ScanContext) throws -> any Write
}

/// What one scan reads.
package struct ScannedTable {
    package let definition: TableDefinition
    /// For each column of the scan, as in `ScanColumn.path`.
    package let columns: [[Int]]
}

/// The files of a join's static side, which can change while the query runs.
package protocol StaticFileSource: BatchSource {
    var isRemote: Bool { get }
    /// Looks up the versions that the next scans read.
    func list() throws -> [FileEntry]
    /// - Parameter isOnlyTable: Whether the side has no other file table.
    func limitCache(isReadOften: Bool, isOnlyTable: Bool)
}

/// A stream source in a query, with the scans that read it.
final class StreamTable {
    let source: any StreamSource
    /// The virtual topic and the columns of each scan.
    var scans: [(topic: String, columns: [[Int]])] = []

    init(_ source: any StreamSource) { self.source = source }
}
