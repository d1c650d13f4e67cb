package import MillraceBase
internal import MillraceRecords

/// Gives up the damaged batches of a stopped node's partition, when no replica has a copy.
///
/// An empty batch takes their offsets, as after compaction, so that readers and replicas continue.
package struct DamageRemoval {
    private typealias Batch = (header: RecordBatchHeader, bytes: Range<Int>)

    private enum Part {
        case intact(Range<Int>)
        case lost(Range<Offset>, LeaderEpoch)
    }

    private let fileSystem: any FileSystem
    private let folder: String
    private let lock: any FileLock
    private var damagedSegments: [(base: Offset, parts: [Part])] = []

    /// The offsets of the damaged records.
    package var offsets: [Range<Offset>] {
        damagedSegments.flatMap(\.parts).compactMap { part in
            if case .lost(let offsets, _) = part { offsets } else { nil }
        }
    }

    /// Locks the data directory, and finds the damage.
    /// - Returns: nil if the node runs, or did not stop cleanly.
    package init?(of folder: String, fileSystem: any FileSystem) throws {
        let data = parentDirectory(folder)
        guard try fileSystem.attributes("\(data)/\(LogDirectory.cleanMark)") != nil,
            let lock = try fileSystem.lock("\(data)/\(LogDirectory.lockFile)")
        else { return nil }
        self.fileSystem = fileSystem
        self.folder = folder
        self.lock = lock

        let name = String(folder.split(separator: "/").last ?? "")
        var logEnd = Offset.zero
        for file in [LogDirectory.recoveryFile, LogDirectory.watermarkFile] {
            let offsets = try LogDump.checkpoint("\(data)/\(file)", fileSystem: fileSystem)
            logEnd = max(logEnd, offsets[name] ?? .zero)
        }

        let bases = try fileSystem.list(folder).compactMap { SegmentFileKind.parse($0.name) }
            .filter { $0.kind == .log }.map { Offset($0.offset) }
        for (base, end) in zip(bases, bases.dropFirst() + [logEnd]) {
            let parts = try contents(of: base).withUnsafeBytes {
                Self.parts(of: $0, from: base, to: end, isLast: base == bases.last)
            }
            if parts.contains(where: { if case .lost = $0 { true } else { false } }) {
                damagedSegments.append((base, parts))
            }
        }
    }

    /// Rewrites the damaged segments. The node rebuilds their indexes when it starts.
    package func perform() throws(FileFault) {
        for (base, parts) in damagedSegments {
            let stored = try contents(of: base)
            var bytes: [UInt8] = []
            bytes.reserveCapacity(stored.count)
            for part in parts {
                switch part {
                case .intact(let range): bytes += stored[range]
                case .lost(let offsets, let epoch): bytes += Self.emptyBatch(offsets, epoch)
                }
            }

            try fileSystem.removeIfPresent(path(.index, of: base))
            try fileSystem.removeIfPresent(path(.timeindex, of: base))
            try fileSystem.syncDirectory(folder)
            try fileSystem.replaceContents(path(.log, of: base), with: bytes)
        }
    }

    private func path(_ kind: SegmentFileKind, of base: Offset) -> String {
        "\(folder)/\(kind.name(of: base.rawValue))"
    }

    private func contents(of base: Offset) throws(FileFault) -> [UInt8] {
        try fileSystem.contents(path(.log, of: base), max: .max) ?? []
    }

    private static func emptyBatch(_ offsets: Range<Offset>, _ epoch: LeaderEpoch) -> [UInt8] {
        let bytes = BatchBuilder(baseOffset: offsets.lowerBound, leaderEpoch: epoch).finish()
        guard var header = bytes.withUnsafeBytes({ try? RecordBatchHeader(reading: $0) }) else {
            preconditionFailure("a built batch has a header")
        }
        let count = offsets.upperBound.rawValue - offsets.lowerBound.rawValue
        header.lastOffsetDelta = Int32(clamping: count - 1)
        return BatchBuilder(of: header, deleteHorizon: nil).finish()
    }

    // MARK: Finding the damage

    private static func parts(
        of bytes: UnsafeRawBufferPointer, from base: Offset, to end: Offset, isLast: Bool
    ) -> [Part] {
        let batches = inOrder(batches(in: bytes), from: base, before: isLast ? Offset(.max) : end)
        var parts: [Part] = []
        var previous: Batch?

        for batch in batches.map(Optional.some) + [nil] {
            let position = previous?.bytes.upperBound ?? 0
            let first = previous?.header.nextOffset ?? base
            let next = batch?.header.baseOffset ?? end
            if position < batch?.bytes.lowerBound ?? bytes.count, first < next {
                // The epoch that the damaged batch states is plausible between its neighbors'.
                let stated = header(at: position, in: bytes)?.leaderEpoch ?? .none
                let lowest = previous?.header.leaderEpoch ?? LeaderEpoch(0)
                let highest = batch?.header.leaderEpoch ?? LeaderEpoch(.max)
                parts.append(.lost(first..<next, min(max(stated, lowest), highest)))
            }
            if let batch { parts.append(.intact(batch.bytes)) }
            previous = batch
        }
        return parts
    }

    /// The batches with a correct CRC.
    private static func batches(in bytes: UnsafeRawBufferPointer) -> [Batch] {
        func intact(at position: Int) -> Batch? {
            guard let header = header(at: position, in: bytes) else { return nil }
            let range = position..<position + header.byteCount
            let batch = UnsafeRawBufferPointer(rebasing: bytes[range])
            return (try? header.checkCRC(batch)).map { (header, range) }
        }

        var batches: [Batch] = []
        var position = 0
        while position < bytes.count {
            let statedEnd = header(at: position, in: bytes).map { position + $0.byteCount }
            let found =
                intact(at: position) ?? statedEnd.flatMap(intact)
                ?? (position..<bytes.count).lazy.compactMap(intact).first
            guard let found else { break }
            batches.append(found)
            position = found.bytes.upperBound
        }
        return batches
    }

    /// Omits the batches whose base offset, which the CRC does not cover, contradicts a neighbor.
    private static func inOrder(_ batches: [Batch], from base: Offset, before end: Offset)
        -> [Batch]
    {
        var next = base
        return batches.indices.compactMap { index in
            let header = batches[index].header
            let following = batches.dropFirst(index + 1).first?.header.baseOffset ?? end
            guard header.baseOffset >= next, header.baseOffset < end,
                header.baseOffset == next || header.nextOffset <= following
            else { return nil }
            next = header.nextOffset
            return batches[index]
        }
    }

    private static func header(at position: Int, in bytes: UnsafeRawBufferPointer)
        -> RecordBatchHeader?
    {
        try? RecordBatchHeader(reading: UnsafeRawBufferPointer(rebasing: bytes[position...]))
    }
}
