/// Consecutive lines of a job's output on one worker: a record of `NAME.job-log`.
///
/// The key is `WORKER/END/TIME`, and the value is the lines, separated by line feeds.
package struct LogChunk: Equatable, Sendable {
    /// The worker's name in its group, `NAME@RUN`.
    package var member: String
    /// How many lines the job had written on this run of the worker, including these.
    package var end: Int
    /// When the first line was written, in milliseconds since 1970.
    package var time: Int64
    package var text: [UInt8]

    var key: [UInt8] { Array("\(member)/\(end)/\(time)".utf8) }

    package var lines: [String] {
        var lines: [String] = []
        var start = 0
        while start <= text.count {
            let end = LogTail.endOfLine(in: text, from: start)
            lines.append(String(decoding: text[start..<end], as: UTF8.self))
            start = end + 1
        }
        return lines
    }
}

extension LogChunk {
    /// Returns nil for a record that no worker has written.
    init?(key: [UInt8]?, value: [UInt8]?) {
        let parts = String(decoding: key ?? [], as: UTF8.self).split(separator: "/")
        guard let value, parts.count == 3, let end = Int(parts[1]), let time = Int64(parts[2])
        else { return nil }
        self.init(member: String(parts[0]), end: end, time: time, text: value)
    }
}
