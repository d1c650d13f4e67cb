/// What a file of `MemoryFileSystem` holds now, and what it holds on the disk: of that, only what
/// has changed since the last sync is kept twice.
struct FileBytes {
    var now: [UInt8] = []
    var modifiedMs: Int64 = 0
    private var durableCount = 0
    /// What the disk has of the sectors that have changed, by their number.
    private var former: [Int: [UInt8]] = [:]
    private static let sector = MemoryFileSystem.sector

    init() {}

    init(durable bytes: [UInt8], modifiedMs: Int64) {
        now = bytes
        durableCount = bytes.count
        self.modifiedMs = modifiedMs
    }

    var durable: [UInt8] {
        var bytes = Array(now.prefix(durableCount))
        bytes += repeatElement(0, count: durableCount - bytes.count)
        for (sector, content) in former {
            let start = sector * Self.sector
            bytes.replaceSubrange(start..<start + content.count, with: content)
        }
        return bytes
    }

    mutating func sync() {
        durableCount = now.count
        former.removeAll(keepingCapacity: true)
    }

    /// These bytes are about to change.
    private mutating func keep(_ range: Range<Int>) {
        let end = min(range.upperBound, durableCount, now.count)
        guard range.lowerBound < end else { return }
        for sector in range.lowerBound / Self.sector...(end - 1) / Self.sector
        where former[sector] == nil {
            let start = sector * Self.sector
            former[sector] = Array(now[start..<min(start + Self.sector, durableCount, now.count)])
        }
    }

    mutating func write(_ bytes: UnsafeRawBufferPointer, at start: Int) {
        if start > now.count { resize(to: start) }
        let end = min(start + bytes.count, now.count)
        keep(start..<end)
        now.replaceSubrange(start..<end, with: bytes)
    }

    mutating func resize(to size: Int) {
        if size < now.count {
            keep(size..<now.count)
            now.removeLast(now.count - size)
        } else {
            now += repeatElement(0, count: size - now.count)
        }
    }
}
