/// One attempt to store a result that several processes hold. Each stores its own rows where no
/// reader finds them, and the driver commits what they report. So a process that was replaced can
/// neither publish nor overwrite anything.
package protocol Write {
    /// What `TableSources.write` needs to create the same write in an executor.
    func description() throws -> [UInt8]
    /// - Parameter process: The driver is 0. The rows of a higher process come later in the result.
    /// - Returns: what the commit must know of the stored rows.
    func store(_ rows: StoredRows, process: Int, isCancelled: () -> Bool) throws -> [UInt8]
}

/// What a batch query leaves for its destination.
package enum QueryResult {
    /// Starts an attempt, or returns nil if the destination needs all rows in the driver.
    package typealias Planner = () throws -> (any Write)?

    case rows(StoredRows)
    /// The results of the last `Write`, in the order of the processes.
    case stored([[UInt8]])
}
