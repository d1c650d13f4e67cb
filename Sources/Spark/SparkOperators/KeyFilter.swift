internal import MillraceBase
internal import MillraceStreams
internal import SQLValues

/// Drops rows early that a later join would drop, because its other side lacks their key. Some such
/// rows may pass.
package struct KeyFilter: Hashable, Sendable {
    package var column: Int
    /// The other side of the join, and its key.
    package var source: StaticInput
    package var sourceColumn: Int
    package var matchesNull: Bool
    /// The lowest and the highest key, if a scan can skip by them.
    package var bounds: ClosedRange<Int64>?

    package init(column: Int, source: StaticInput, sourceColumn: Int, matchesNull: Bool) {
        self.column = column
        self.source = source
        self.sourceColumn = sourceColumn
        self.matchesNull = matchesNull
    }

    /// What the rows that pass satisfy.
    package func conditions(on input: Relation) -> [BoundExpression] {
        guard let bounds else { return [] }

        let key = input.reference(to: column)
        return [(">=", bounds.lowerBound), ("<=", bounds.upperBound)].compactMap { name, bound in
            let type = key.type.isInteger ? .bigint : key.type
            return try? Functions.resolve(name, [key, .literal(.integer(bound), type)])
        }
    }
}

/// The values of a column: a bitmap if they are integers in a narrow range, or else a Bloom filter.
/// Its hash is the same in every run, so that equal queries let the same rows pass.
package final class KeySet: Sendable {
    private static var bitsPerKey: Int { 16 }
    /// A bitmap of this size stays in the processor's cache.
    private static var smallBitmapBits: Int { 1 << 23 }

    /// Nil without any value, or unless the values have integer storage.
    package let bounds: ClosedRange<Int64>?
    private let isBitmap: Bool
    private let words: [UInt64]

    init(_ rows: any FixedRows, column index: Int) {
        func forEachValue(_ body: (Column, Int) -> Void) {
            rows.forEachBatch { batch in
                let column = batch.columns[index]
                for row in batch.rows where !column.nulls[row] { body(column, row) }
            }
        }

        var count = 0
        var low = Int64.max
        var high = Int64.min
        forEachValue { column, row in
            count += 1
            guard column.storage == .integer else { return }
            low = min(low, column.integers[row])
            high = max(high, column.integers[row])
        }

        let span = UInt64(bitPattern: high &- low)
        let isBitmap = low <= high && span < UInt64(max(64 * count, Self.smallBitmapBits))
        let size = isBitmap ? Int(span >> 6) + 1 : count * Self.bitsPerKey / 64 + 1
        var words = [UInt64](repeating: 0, count: size)
        forEachValue { column, row in
            let (word, bits) =
                isBitmap
                ? Self.place(ofOffset: UInt64(bitPattern: column.integers[row] &- low))
                : Self.place(ofHash: Self.hash(column, row), words: size)
            words[word] |= bits
        }

        bounds = low <= high ? low...high : nil
        self.isBitmap = isBitmap
        self.words = words
    }

    @inline(__always)
    private static func place(ofOffset offset: UInt64) -> (word: Int, bits: UInt64) {
        (Int(truncatingIfNeeded: offset >> 6), 1 &<< offset)
    }

    /// All bits of a key are in one word, so a test reads one cache line.
    @inline(__always)
    private static func place(ofHash hash: UInt64, words: Int) -> (word: Int, bits: UInt64) {
        let word = hash.multipliedFullWidth(by: UInt64(truncatingIfNeeded: words)).high
        let one: UInt64 = 1
        let bits = (one &<< hash) | (one &<< (hash >> 6)) | (one &<< (hash >> 12))
        return (Int(truncatingIfNeeded: word), bits)
    }

    @inline(__always)
    private static func hash(_ column: Column, _ row: Int) -> UInt64 {
        if column.storage == .bytes {
            return XXH64.hash(UnsafeRawBufferPointer(column.strings[row]))
        }

        let number =
            column.storage == .decimal
            ? UInt64(truncatingIfNeeded: column.decimals[row])
            : UInt64(bitPattern: column.integers[row])
        let product = number &* 0x9e37_79b9_7f4a_7c15
        return product ^ (product >> 32)
    }

    /// The rows whose value may be in the set.
    fileprivate func select(
        _ rows: Selection, of column: Column, keepsNulls: Bool,
        into start: UnsafeMutablePointer<Int>
    ) -> Selection {
        var passed = RowList(start: start)
        let nulls = column.nulls
        words.withUnsafeBufferPointer { words in
            guard isBitmap, let low = bounds?.lowerBound else {
                for row in rows {
                    guard !nulls[row] else {
                        passed.append(row, if: keepsNulls)
                        continue
                    }
                    let (word, bits) = Self.place(
                        ofHash: Self.hash(column, row), words: words.count)
                    // A scan may have skipped some of the rows of a key outside the bounds.
                    let isInside = bounds?.contains(column.integers[row]) ?? true
                    passed.append(row, if: words[word] & bits == bits && isInside)
                }
                return
            }

            let values = column.integers
            for row in rows {
                let (word, bits) = Self.place(ofOffset: UInt64(bitPattern: values[row] &- low))
                let isPresent = word < words.count && words[word] & bits != 0
                passed.append(row, if: nulls[row] ? keepsNulls : isPresent)
            }
        }
        return passed.rows
    }
}

/// Applies a `KeyFilter` in one lane.
final class KeyFilterOperator {
    private let context: OperatorContext
    private let filter: KeyFilter
    /// An executor gets the rows after it has built its operators.
    private lazy var keys = filter.source.keys(in: filter.sourceColumn)
    private let passed = UnsafeMutablePointer<Int>.allocate(capacity: Batch.capacity)

    init(_ context: OperatorContext, _ filter: KeyFilter) {
        self.context = context
        self.filter = filter
    }

    deinit { passed.deallocate() }

    func receive(_ input: Batch) {
        var batch = input
        if let keys {
            batch.rows = keys.select(
                input.rows, of: input.columns[filter.column], keepsNulls: filter.matchesNull,
                into: passed)
        }
        context.emit(batch)
    }
}
