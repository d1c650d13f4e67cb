internal import SQLValues
package import SparkPlans
package import SparkWire

/// Assigns the rows of a result to partitions.
package struct RowDivision {
    let rows: StoredRows
    package private(set) var count: Int
    /// The number of columns, without a key.
    let width: Int
    /// The index of the row after each partition; nil if the key is a row's partition.
    private(set) var ends: [Int]?

    /// - Parameter rows: The result of `frame.rows`.
    package init(_ rows: StoredRows, as frame: PartitionedFrame) {
        self.rows = rows
        count = frame.count
        width = rows.types.count - (frame.key == .absent ? 0 : 1)
        guard frame.key != .number else { return }

        // A chosen number divides rows as a write of files does, and another as `parallelize` does.
        let shares = max(min(frame.count, rows.count), 1)
        let even = (1...frame.count).map { number -> Int in
            guard frame.isChosen else { return number * rows.count / frame.count }
            return min((number * rows.count + shares - 1) / shares, rows.count)
        }
        ends = frame.key == .run ? endsOfRuns(from: even) : even
    }

    /// Divides lines as Hadoop splits their files. No partition has lines of two files.
    /// - Parameter lines: Each has a number for its file, which is negative if that has one split.
    package init(lines: StoredRows, count wanted: Int, splitBytesMax: Int) {
        rows = lines
        width = 1

        var files: [(key: Int64, lines: Int, bytes: Int)] = []
        var cursor = StoredRows.Cursor(lines)
        while cursor.advance() {
            let key = cursor.integer(1) ?? 0
            if files.last?.key != key { files.append((key, 0, 0)) }
            files[files.count - 1].lines += 1
            files[files.count - 1].bytes += (cursor.bytes(0)?.count ?? 0) + 1
        }

        let split = max(min(files.reduce(0) { $0 + $1.bytes } / wanted, splitBytesMax), 1)
        var ends: [Int] = []
        var index = 0
        cursor = StoredRows.Cursor(lines)
        for file in files {
            var offset = 0
            var boundary = split
            for _ in 0..<file.lines where cursor.advance() {
                index += 1
                offset += (cursor.bytes(0)?.count ?? 0) + 1
                // The last split can be a tenth larger.
                while file.key >= 0, offset > boundary, 10 * (file.bytes - boundary) > split {
                    ends.append(index)
                    boundary += split
                }
            }
            ends.append(index)
        }
        count = max(ends.count, 1)
        self.ends = ends
    }

    /// A function that returns the partition of each row in turn.
    func makeAssigner() -> (StoredRows.Cursor) -> Int {
        guard let ends else { return { [width] in Int($0.integer(width) ?? 0) } }

        var index = 0
        var partition = 0
        return { _ in
            while index >= ends[partition] { partition += 1 }
            index += 1
            return partition
        }
    }

    /// The rows in the order of their partitions and without the key, and the size of each one.
    package func grouped() throws(SparkError) -> (rows: StoredRows, sizes: [Int]) {
        if let ends, width == rows.types.count {
            return (rows, zip(ends, [0] + ends).map { $0 - $1 })
        }

        let types = Array(rows.types[..<width])
        let parts = (0..<count).map { _ in StoredRows.Builder(types: types, memoryBytes: 1 << 20) }
        let cursor = StoredRows.Cursor(rows)
        let assign = makeAssigner()
        while cursor.advance() {
            let cells = UnsafeBufferPointer(
                rebasing: cursor.row.dropLast(cursor.cells[width].count))
            parts[assign(cursor)].append(encoded: cells, rowCount: 1)
        }

        let all = StoredRows.Builder(types: types)
        for part in parts { all.append(contentsOf: try part.finish()) }
        return (try all.finish(), parts.map(\.count))
    }

    /// Moves each end forward to the next row whose key differs from that of the row before it.
    private func endsOfRuns(from wanted: [Int]) -> [Int] {
        var ends: [Int] = []
        var previous: Int64?
        let cursor = StoredRows.Cursor(rows)
        for index in 0..<rows.count where cursor.advance() {
            let key = cursor.integer(width)
            while key != previous, wanted[ends.count] <= index { ends.append(index) }
            previous = key
        }
        return ends + repeatElement(rows.count, count: wanted.count - ends.count)
    }
}
