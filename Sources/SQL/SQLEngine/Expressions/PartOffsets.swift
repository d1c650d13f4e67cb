internal import MillraceStreams
internal import SQLValues

/// Where the parts of the arrays and ROWs of one batch start. Without it, each lookup would skip
/// all earlier parts. A value is identified by its address, and indexed at its second lookup.
final class PartOffsets {
    /// Skipping this many parts costs less than finding their offsets.
    static var nearMax: Int { 16 }

    private struct Entry {
        let size: Int
        /// Its part of `offsets`, once it is indexed.
        var range: Range<Int>?
    }

    private var entries: [UnsafePointer<UInt8>: Entry] = [:]
    private var last: (start: UnsafePointer<UInt8>, entry: Entry)?
    private var offsets: [Int32] = []

    func removeAll() {
        guard !entries.isEmpty else { return }
        entries.removeAll(keepingCapacity: true)
        offsets.removeAll(keepingCapacity: offsets.count < 1 << 20)
        last = nil
    }

    /// A reader whose next value is the part at an index from 0. It is at its end if there is none.
    @inline(__always)
    func reader(at index: Int, of value: Bytes) -> ValueReader {
        guard index >= 0, index < value.count else { return ValueReader(.empty) }
        if index > Self.nearMax, let range = range(of: value) {
            let start = index < range.count ? Int(offsets[range.lowerBound + index]) : value.count
            return ValueReader(Bytes(rebasing: value[start...]))
        }

        var reader = ValueReader(value)
        for _ in 0..<index { reader.skip() }
        return reader
    }

    /// The number of parts.
    func count(in value: Bytes) -> Int {
        if value.count > 8 * Self.nearMax, let range = range(of: value) { return range.count }

        var reader = ValueReader(value)
        var count = 0
        while !reader.isAtEnd {
            reader.skip()
            count += 1
        }
        return count
    }

    /// Nil at the first lookup of a value.
    private func range(of value: Bytes) -> Range<Int>? {
        guard let start = value.baseAddress else { return nil }
        if let last, last.start == start, last.entry.size == value.count { return last.entry.range }

        guard var entry = entries[start], entry.size == value.count else {
            entries[start] = Entry(size: value.count)
            return nil
        }
        if entry.range == nil {
            let first = offsets.count
            var reader = ValueReader(value)
            while !reader.isAtEnd {
                offsets.append(Int32(value.count - reader.rest.count))
                reader.skip()
            }
            entry.range = first..<offsets.count
            entries[start] = entry
        }
        last = (start, entry)
        return entry.range
    }
}

extension EvaluationFrame {
    /// The offsets for the values of an expression. A value that a lambda function has captured
    /// outlasts the batches of that function.
    func offsets(in value: BoundExpression) -> PartOffsets {
        guard let enclosing, let column = value.columnPath?.first, column >= enclosing.firstCaptured
        else { return partOffsets }
        return enclosing.frame.partOffsets
    }
}

extension ExpressionCompiler {
    /// Compiles a field that is far from the start of a ROW column; nil for other fields.
    func distantField(_ index: Int, _ expression: BoundExpression) -> Step? {
        let source = expression.operands[0]
        guard index >= 4 * PartOffsets.nearMax, source.columnPath != nil else { return nil }

        let offsets = frame.offsets(in: source)
        let storage = expression.type.storage
        return apply([source], type: expression.type) { call in
            var reader = offsets.reader(at: index, of: call.text(0))
            call.set(from: &reader, storage)
        }
    }
}
