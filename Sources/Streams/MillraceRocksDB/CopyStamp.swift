internal import MillraceStreams

/// Identifies the contents of a copy: the changelog up to an offset.
struct CopyStamp {
    var offset: Int64
    /// When the offset was written, in Unix seconds.
    var time: Int64
    var topicID: String?
    /// The process that wrote the stamp.
    var process: Int32 = 0
    /// As `StateCopy.leaderEpoch`.
    var leaderEpoch: Int32 = -1

    /// Why a copy with this stamp cannot be continued; nil if it can.
    func obsolescence(in location: StateCopyLocation, now: Int64) -> String? {
        guard let current = location.topicID else {
            return "cannot be verified, because the cluster has no topic IDs"
        }
        guard topicID == current else { return "belongs to another changelog topic" }
        let limit = location.maxAge.components.seconds
        // A stamp from the future means that the clock changed, so the age is unknown.
        guard abs(now - time) > limit else { return nil }
        return "was not updated within \(limit) s, half of the changelog's delete.retention.ms"
    }

    /// Two lines of text. The first field is the version of the format. The second line can be
    /// missing.
    var bytes: [UInt8] {
        Array("1 \(offset) \(time) \(process) \(topicID ?? "")\nepoch \(leaderEpoch)\n".utf8)
    }
}

extension CopyStamp {
    /// Ignores anything after the second line.
    init?(_ bytes: some Collection<UInt8>) {
        guard let end = bytes.firstIndex(of: UInt8(ascii: "\n")) else { return nil }
        let fields = String(decoding: bytes[..<end], as: UTF8.self)
            .split(separator: " ", maxSplits: 4, omittingEmptySubsequences: false)
        guard fields.count == 5, fields[0] == "1", let offset = Int64(fields[1]), offset >= 0,
            let time = Int64(fields[2]), time >= 0, let process = Int32(fields[3])
        else { return nil }
        self.init(
            offset: offset, time: time, topicID: fields[4].isEmpty ? nil : String(fields[4]),
            process: process)

        let second = bytes[end...].dropFirst().prefix { $0 != UInt8(ascii: "\n") }
        let words = String(decoding: second, as: UTF8.self).split(separator: " ")
        if words.count == 2, words[0] == "epoch" { leaderEpoch = Int32(words[1]) ?? -1 }
    }
}
