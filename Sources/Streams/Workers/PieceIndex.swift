package import MillraceBase

/// The key of a piece in the executables topic: `HASH/POSITION/JOB`.
struct PieceKey: Hashable, Sendable {
    let hash: String
    let position: Int
    /// Nil for a stored piece that any job may use.
    let job: String?

    init(_ hash: String, _ position: Int, job: String?) {
        self.hash = hash
        self.position = position
        self.job = job
    }

    init?(_ key: [UInt8]?) {
        let parts = String(decoding: key ?? [], as: UTF8.self)
            .split(separator: "/", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count >= 2, let position = Int(parts[1]) else { return nil }
        self.init(String(parts[0]), position, job: parts.count > 2 ? String(parts[2]) : nil)
    }

    var bytes: [UInt8] { Array(("\(hash)/\(position)" + (job.map { "/\($0)" } ?? "")).utf8) }

    /// Whether the piece is part of the record's executable. Other jobs' copies are not trusted.
    func belongs(to record: JobRecord) -> Bool {
        hash == record.executable && (job == nil || job == record.name)
    }
}

/// The offsets of the pieces in the executables topic. It lets a download skip the executables of
/// other jobs, so a worker reads each piece at most twice.
package struct PieceIndex: Sendable {
    /// By hash and key: the offset of the newest piece.
    private var offsets: [String: [PieceKey: Offset]] = [:]
    /// The first offset that has not been read; nil if nothing has been read.
    package private(set) var next: Offset?

    package init() {}

    /// Records the next record of the topic.
    package mutating func add(key: [UInt8]?, at offset: Offset, isTombstone: Bool) {
        next = Offset(offset.rawValue &+ 1)
        guard let key = PieceKey(key) else { return }
        offsets[key.hash, default: [:]][key] = isTombstone ? nil : offset
        if offsets[key.hash]?.isEmpty == true { offsets[key.hash] = nil }
    }

    /// The offsets between which the known pieces of an executable lie.
    package func range(of hash: String) -> ClosedRange<Offset>? {
        guard let known = offsets[hash]?.values, let first = known.min(), let last = known.max()
        else { return nil }
        return first...last
    }
}
