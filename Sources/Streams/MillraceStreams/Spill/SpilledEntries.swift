/// The entries that a `StateStore` has moved out of memory, in sorted runs.
///
/// A failed read looks like a missing entry to the operator. It also fails the lane.
final class SpilledEntries {
    /// A run with the cursors that no read is using.
    private final class Layer {
        let run: SortedRun
        var idle: [RunCursor] = []

        init(_ run: SortedRun) { self.run = run }

        func takeCursor() -> RunCursor { idle.popLast() ?? RunCursor(run) }

        func giveBack(_ cursor: RunCursor) { if !cursor.isLarge { idle.append(cursor) } }
    }

    /// Each lookup probes all runs, so some are merged at this number.
    private static let runsMax = 6

    private let space: any SpillSpace
    private let onError: (any Error) -> Void
    /// The newest comes first.
    private var layers: [Layer] = []

    init(in space: any SpillSpace, onError: @escaping (any Error) -> Void) {
        self.space = space
        self.onError = onError
    }

    /// The same runs for another thread.
    func shared(onError: @escaping (any Error) -> Void) -> SpilledEntries {
        let other = SpilledEntries(in: space, onError: onError)
        other.layers = layers.map { Layer($0.run) }
        return other
    }

    var byteCount: Int { layers.reduce(0) { $0 + $1.run.file.byteCount } }

    // MARK: Writing

    /// Adds a run whose entries replace older ones.
    func add(count: Int, _ write: (SortedRun.Writer) throws -> Void) throws {
        let writer = try SortedRun.Writer(in: space, hashCount: 2 * count)
        try write(writer)
        if let run = try writer.finish() { layers.insert(Layer(run), at: 0) }
    }

    /// Merges the newest runs if there are too many, with each older one that is not larger.
    /// - Parameter isLowest: Whether no entries lie below the runs.
    func compact(isLowest: Bool) throws {
        guard layers.count >= Self.runsMax else { return }
        var count = 0
        var size = 0
        while count < layers.count, count < 2 || layers[count].run.file.byteCount <= size {
            size = size + layers[count].run.file.byteCount
            count = count + 1
        }
        let merged = Array(layers[..<count])
        let keepsDeletions = !isLowest || count < layers.count
        let writer = try SortedRun.Writer(
            in: space, hashCount: merged.reduce(0) { $0 + $1.run.filter.count })
        try Self.forEach(in: merged) { if keepsDeletions || $1 != nil { try writer.add($0, $1) } }
        layers.replaceSubrange(..<count, with: try writer.finish().map { [Layer($0)] } ?? [])
    }

    // MARK: Reading

    /// Visits the newest entry of each key in order, including deletions.
    func forEach(_ body: (Bytes, Bytes?) throws -> Void) throws {
        try Self.forEach(in: layers, body)
    }

    private static func forEach(in layers: [Layer], _ body: (Bytes, Bytes?) throws -> Void) throws {
        let cursors = layers.map { RunCursor($0.run) }
        for cursor in cursors { try cursor.seek(Bytes(start: nil, count: 0), reversed: false) }
        var merger = try RunMerger(cursors, reversed: false)
        while let entry = merger.current {
            try body(entry.key, entry.value)
            try merger.advance()
        }
    }

    /// - Returns: whether the key has a value; nil if no run mentions the key.
    func get(_ key: Bytes, _ body: (Bytes) -> Void) -> Bool? {
        let hash = RunFilter.hash(key)
        for layer in layers where layer.run.filter.mayContain(hash) {
            let cursor = layer.takeCursor()
            defer { layer.giveBack(cursor) }
            do { try cursor.seek(key, reversed: false) } catch { onError(error) }
            guard cursor.isValid, compareBytes(cursor.key, key) == 0 else { continue }
            guard let value = cursor.value else { return false }
            body(value)
            return true
        }
        return nil
    }

    /// Scans like `StateStore.scan`.
    /// - Parameter disk: The entries below the runs.
    func scan(
        from lower: Bytes, to upper: Bytes?, reversed: Bool, above disk: StoredEntries?,
        _ body: (Bytes, Bytes) -> Bool
    ) {
        let hash = Self.commonPart(from: lower, to: upper).map(RunFilter.hash)
        let used = layers.filter { layer in hash.map(layer.run.filter.mayContain) ?? true }
        guard !used.isEmpty else {
            return disk?.scan(from: lower, to: upper, reversed: reversed, body) ?? ()
        }
        let cursors = used.map { $0.takeCursor() }
        defer { for (layer, cursor) in zip(used, cursors) { layer.giveBack(cursor) } }
        var merger: RunMerger
        do {
            for cursor in cursors { try cursor.seek(reversed ? upper : lower, reversed: reversed) }
            merger = try RunMerger(cursors, reversed: reversed)
        } catch { return onError(error) }
        var continues = true
        /// Visits the runs' entries up to a key of the disk.
        /// - Returns: whether they replace that key.
        func visit(through limit: Bytes?) -> Bool {
            while continues, let entry = merger.current {
                let isInside =
                    reversed
                    ? compareBytes(entry.key, lower) >= 0
                    : upper.map { compareBytes(entry.key, $0) < 0 } ?? true
                let order = limit.map { compareBytes(entry.key, $0) * (reversed ? -1 : 1) } ?? -1
                guard isInside, order <= 0 else { break }
                if let value = entry.value { continues = body(entry.key, value) }
                do { if continues { try merger.advance() } } catch {
                    onError(error)
                    continues = false
                }
                if order == 0 { return true }
            }
            return false
        }
        disk?.scan(from: lower, to: upper, reversed: reversed) { key, value in
            if !visit(through: key), continues { continues = body(key, value) }
            return continues
        }
        _ = visit(through: nil)
    }

    /// The first part that all keys of a range have, if there is one.
    private static func commonPart(from lower: Bytes, to upper: Bytes?) -> Bytes? {
        guard let upper, let part = EntryGroups.sharedName(of: lower) else { return nil }
        var isShared = false
        withSuccessor(of: part) { end in isShared = end.map { compareBytes(upper, $0) <= 0 } ?? true
        }
        return isShared ? part : nil
    }
}
