internal import MillraceBase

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

/// Says which rows one process must write, in the order of the result.
package enum WriteRoute: Codable, Sendable {
    /// Those that are equal in these columns.
    case keys([Int])
    /// Those of one partition, whose number is in this column.
    case partition(column: Int)

    /// - Returns: the rows of each process.
    func divide(_ rows: StoredRows, among count: Int) throws -> [StoredRows] {
        let parts = (0..<count).map { _ in StoredRows.Builder(types: rows.types) }
        let row = StoredRows.Cursor(rows)
        while row.advance() {
            var number: UInt32 = 0
            switch self {
            case .keys(let columns):
                for column in columns {
                    number = Murmur3.sparkHash(row.cells[column], seed: number)
                }
            case .partition(let column):
                number = UInt32(truncatingIfNeeded: row.integer(column) ?? 0)
            }
            parts[Int(number) % count].append(encoded: row.row, rowCount: 1)
        }
        return try parts.map { try $0.take() }
    }
}

/// What a batch query leaves for its destination.
package enum QueryResult {
    /// How several processes can store the rows.
    package struct Planner {
        /// Nil if any process may write any row. It is called only if the job has several.
        let route: () throws -> WriteRoute?
        /// Starts an attempt, given the number of rows in each process. It returns nil if the
        /// destination needs all rows in the driver.
        let plan: ([Int]) throws -> (any Write)?

        package init(
            route: @escaping () throws -> WriteRoute?,
            plan: @escaping ([Int]) throws -> (any Write)?
        ) {
            self.route = route
            self.plan = plan
        }
    }

    case rows(StoredRows)
    /// The results of the last `Write`, in the order of the processes.
    case stored([[UInt8]])
}
