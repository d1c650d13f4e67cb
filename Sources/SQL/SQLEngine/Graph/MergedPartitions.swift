internal import MillraceStreams

/// The partitions of another system whose records share one journal partition. Each has its own
/// watermark, so the order in which they were merged makes no row late.
package final class MergedPartitions {
    /// The partition of the rows that the scan emits.
    package var current: Int64 = 0 {
        didSet { for each in watermarks { each.partition = current } }
    }
    /// The partitions that are not idle. It is nil until the journal lists them.
    package var active: [Int64]? { didSet { for each in watermarks { each.active = active } } }
    private let watermarks: [MergedWatermarks]

    /// - Parameter context: That of the journal's scan, which is installed after its readers.
    package init(_ context: OperatorContext) {
        let last = context.lane.attachments[MergedWatermarks.name(ofScan: context.node)]
        watermarks =
            (last as? MergedWatermarks).map { Array(sequence(first: $0) { $0.other }) } ?? []
        for each in watermarks { each.isMerged = true }
    }
}

/// One operator's watermarks of `MergedPartitions`. They are not stored, so after a restart the
/// journal's watermark waits for a row of each active partition.
final class MergedWatermarks {
    /// Whether the scan reads merged partitions.
    fileprivate(set) var isMerged = false
    fileprivate var partition: Int64 = 0
    fileprivate var active: [Int64]? { didSet { advance() } }
    /// Those of another operator that follows the same scan.
    fileprivate let other: MergedWatermarks?
    private let journalMark: () -> UnsafeMutablePointer<Int64>
    private var marks: [Int64: Int64] = [:]
    private var futures: [Int64: FutureTimes] = [:]
    /// The journal's watermark, which a batch can advance when it ends.
    private var lastJournalMark: UnsafeMutablePointer<Int64>?

    /// - Parameter journalMark: Returns the watermark of the journal partition that is being read.
    init(
        _ context: OperatorContext, scan: Int,
        journalMark: @escaping () -> UnsafeMutablePointer<Int64>
    ) {
        self.journalMark = journalMark
        other = context.lane.attachments[Self.name(ofScan: scan)] as? MergedWatermarks
        context.lane.attachments[Self.name(ofScan: scan)] = self
    }

    fileprivate static func name(ofScan node: Int) -> String { "watermarks of \(node)" }

    /// The watermark of the current partition.
    var current: Int64 {
        get { marks[partition] ?? .min }
        set {
            marks[partition] = newValue
            advance()
        }
    }

    /// That of the current partition.
    var future: FutureTimes {
        get { futures[partition] ?? FutureTimes() }
        set { futures[partition] = newValue }
    }

    func endBatch(_ wiring: Wiring) {
        for partition in Array(futures.keys) {
            marks[partition] = futures[partition]?.endBatch(at: marks[partition] ?? .min, wiring)
        }
        if let lastJournalMark { advance(lastJournalMark) }
    }

    private func advance() { advance(journalMark()) }

    /// Moves the journal's watermark to the slowest active partition, or past all idle ones.
    private func advance(_ mark: UnsafeMutablePointer<Int64>) {
        lastJournalMark = mark
        guard let active else { return }
        let reached = active.lazy.map { self.marks[$0] ?? .min }.min() ?? marks.values.max()
        mark.pointee = max(mark.pointee, reached ?? .min)
    }
}
