internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
package import SQLValues
internal import SparkWire

/// An attempt without a query: the driver divides stored rows, and all processes then run the same
/// code and combine their numbers through the driver.
package final class ProcessTeam: Sendable {
    /// The body of `.load`.
    private struct Place: Codable { var rank: Int }

    /// After so many lost attempts, the driver works alone.
    private static let lossesMax = 3

    /// The driver is 0.
    package let rank: Int
    /// Needs no lock: only the thread of the attempt calls these methods. The type is `Sendable`
    /// because a fit shares its training set with other threads, which read only `rank`.
    nonisolated(unsafe) let channel: AttemptChannel
    var count: Int { channel.members.count }
    var executors: [Int] { Array(channel.members.indices.dropFirst()) }

    private init(rank: Int, channel: AttemptChannel) {
        self.rank = rank
        self.channel = channel
    }

    /// Repeats `body` until no process is lost.
    /// - Parameters:
    ///   - task: Is passed to `ExecutorService.Join` in each executor.
    ///   - size: Chooses the number of processes, given how many there are.
    ///   - body: Gets nil if the driver must do all the work.
    package static func run<Value>(
        _ task: [UInt8], in environment: QueryEnvironment,
        isCancelled: @escaping @Sendable () -> Bool, size: (Int) throws -> Int,
        _ body: (ProcessTeam?) throws -> Value
    ) throws -> Value {
        try run(.team, task, in: environment, isCancelled: isCancelled, size: size, body)
    }

    static func run<Value>(
        _ field: DefinitionField, _ task: [UInt8], in environment: QueryEnvironment,
        isCancelled: @escaping @Sendable () -> Bool, size: (Int) throws -> Int,
        _ body: (ProcessTeam?) throws -> Value
    ) throws -> Value {
        guard let spread = QuerySpread(in: environment, isCancelled: isCancelled) else {
            return try body(nil)
        }
        for _ in 0..<lossesMax {
            do {
                guard try size(2) > 1, let channel = try spread.open(size: size) else { break }
                let team = ProcessTeam(rank: 0, channel: channel)
                let definition = MessageWriter<DefinitionField> { $0.add(field, bytes: task) }
                for executor in team.executors {
                    try channel.send(.prepare, bytes: definition.bytes, to: executor)
                    try channel.send(.load, value: Place(rank: executor), to: [executor])
                }
                return try body(team)
            } catch let loss as AttemptLost { try spread.note(loss) }
        }
        return try body(nil)
    }

    /// An executor's side.
    convenience init(joining channel: AttemptChannel) throws {
        let place: Place = try channel.responses(.load, from: [0])[0].value()
        self.init(rank: place.rank, channel: channel)
    }

    /// Throws if the attempt has ended.
    package func check() throws {
        if channel.hasEnded { _ = try channel.take(from: 0) }
    }

    // MARK: Rows and commands

    /// Consecutive parts of about equal size, one for each process.
    func shares(of rows: StoredRows) -> [ArraySlice<RowBlock>] {
        var rest = rows.blocks[...]
        var taken = 0
        return (1...count).map { number in
            let own = rest.prefix { block in
                guard (2 * taken + block.rowCount) * count <= 2 * rows.count * number else {
                    return false
                }
                taken += block.rowCount
                return true
            }
            rest = rest.dropFirst(own.count)
            return own
        }
    }

    /// Sends each executor a consecutive part.
    /// - Returns: the first part.
    package func scatter(_ rows: StoredRows) throws -> StoredRows {
        try scatter(shares(of: rows), types: rows.types)
    }

    func scatter(_ parts: [ArraySlice<RowBlock>], types: [SQLType]) throws -> StoredRows {
        for executor in executors {
            for block in parts[executor] {
                try channel.send(.rows, block, labels: (0, 0), isLast: false, to: executor)
            }
            try channel.send(.rows, nil, labels: (0, 0), isLast: true, to: executor)
            try channel.flush()
        }
        return StoredRows(types: types, blocks: Array(parts[0]))
    }

    /// Waits for this executor's part of `scatter`.
    package func receiveRows(types: [SQLType]) throws -> StoredRows {
        let rows = StoredRows.Builder(types: types)
        try channel.receiveRows(.rows, from: 0, into: rows)
        return try rows.take()
    }

    package func send(command: [UInt8]) throws {
        for executor in executors { try channel.send(.begin, bytes: command, to: executor) }
        try channel.flush()
    }

    package func receiveCommand() throws -> [UInt8] {
        try channel.responses(.begin, from: [0])[0].content
    }

    /// Ends an executor's part, so that a driver that expects more does not wait.
    /// - Parameter problem: What is wrong with its rows. The driver throws it as a `DataError`.
    package func finish(problem: String?) throws -> Never {
        try channel.send(
            problem == nil ? .ran : .reported, bytes: Array((problem ?? "").utf8), to: 0)
        while true { _ = try channel.wait { try channel.take(from: 0) } }
    }

    // MARK: Numbers

    /// Adds in the order of the processes.
    package func add(_ numbers: inout [Double]) throws {
        guard rank == 0 else {
            try send(numbers, to: [0])
            return numbers = try receive(from: 0, count: numbers.count)
        }
        for executor in executors {
            let other = try receive(from: executor, count: numbers.count)
            for place in other.indices { numbers[place] += other[place] }
        }
        try send(numbers, to: executors)
    }

    package func gather(_ numbers: [Double]) throws -> [[Double]] {
        guard rank == 0 else {
            try send(numbers, to: [0])
            let count = Int(try receive(from: 0, count: 1)[0])
            return try (0..<count).map { _ in try receive(from: 0) }
        }
        let all = try [numbers] + executors.map { try receive(from: $0) }
        for part in [[Double(all.count)]] + all { try send(part, to: executors, flushes: false) }
        try channel.flush()
        return all
    }

    private func send(_ numbers: [Double], to receivers: [Int], flushes: Bool = true) throws {
        try numbers.withUnsafeBytes {
            for receiver in receivers {
                try channel.send(.results, $0.assumingMemoryBound(to: UInt8.self), to: receiver)
            }
        }
        if flushes { try channel.flush() }
    }

    private func receive(from sender: Int, count expected: Int? = nil) throws -> [Double] {
        let message = try channel.wait { try channel.take(from: sender) }
        guard message.kind != .reported else {
            throw DataError(String(decoding: message.content, as: UTF8.self))
        }
        let count = try message.expect(.results).body.bytes.count / 8
        guard count == expected ?? count else {
            throw AttemptLost("the processes have rounded differently")
        }
        return withExtendedLifetime(message) {
            [Double](unsafeUninitializedCapacity: count) { numbers, length in
                UnsafeMutableRawBufferPointer(numbers).copyBytes(from: message.body.bytes)
                length = count
            }
        }
    }
}
