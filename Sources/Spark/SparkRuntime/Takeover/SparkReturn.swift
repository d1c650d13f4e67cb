internal import MillraceBase
internal import MillraceConnectors
internal import SparkWire

/// Adds the position of a query without state to the checkpoint that it has taken over, so that
/// Spark continues after the query's last batch. It replaces no file.
struct SparkReturn {
    private let checkpoint: SparkCheckpoint
    private let origin: SparkOrigin
    private let log: TriggerLog
    /// The files to add. Spark fails on any incomplete part of them, or repeats batches.
    private var files: [(path: String, lines: [String])] = []

    private var lastBatch: Int64 { log.batchID - 1 }

    /// - Parameter entries: Those of the query's sources, with their full keys.
    init(
        to checkpoint: SparkCheckpoint, _ origin: SparkOrigin, of query: CompiledQuery,
        log: TriggerLog, entries: [String: String]
    ) throws {
        self.checkpoint = checkpoint
        self.origin = origin
        self.log = log

        guard !checkpoint.hasState, !query.keepsRows else {
            throw refusal(
                "it has state; start Spark on its checkpoint, where it repeats the batches since "
                    + "the takeover")
        }
        guard !log.isPlanned else {
            throw refusal("batch \(log.batchID) is unfinished; first run it with availableNow=True")
        }
        guard lastBatch > origin.lastCommitted else { return }

        let commit = JSONText.object(["nextBatchWatermarkMs": "\(log.watermark)"])
        guard lastBatch > origin.lastPlanned else {
            files = [("commits/\(lastBatch)", [commit])]
            return
        }

        let last = try checkpoint.batch(origin.lastPlanned)
        let ends = try addSources(after: last, of: query, entries: entries)
        let head = JSONText.object([
            "batchWatermarkMs": "\(log.lateWatermark)", "batchTimestampMs": "\(log.timestamp)",
            "conf": last.configuration,
        ])
        files.append(("commits/\(lastBatch)", [commit]))
        files.append(("offsets/\(lastBatch)", [head] + ends))
        // Spark requires the offsets of the batch before.
        if lastBatch - 1 > origin.lastPlanned {
            files.append(("offsets/\(lastBatch - 1)", [head] + ends))
        }
    }

    /// Whether the checkpoint has only the files of `origin`, and some of those of `write`.
    var isUntouched: Bool {
        get throws {
            let commits = [origin.lastCommitted, lastBatch]
            guard commits.contains(checkpoint.lastCommitted ?? -1) else { return false }
            guard checkpoint.lastPlanned != origin.lastPlanned else { return true }
            return try checkpoint.lastPlanned == lastBatch
                && checkpoint.batch(lastBatch).timestamp == log.timestamp
        }
    }

    func write() throws {
        let root = try CheckpointLocation.localPath(checkpoint.name)
        let permissions = root.flatMap { SparkPermissions(of: "offsets", in: $0) }

        for (path, lines) in files {
            let text = (["v1"] + lines).joined(separator: "\n")
            _ = try checkpoint.store.writeIfAbsent(path, contents: Array(text.utf8))
            permissions?.apply(to: path)
        }
    }

    /// - Returns: the lines of the offset file.
    private mutating func addSources(
        after last: SparkCheckpoint.Batch, of query: CompiledQuery, entries: [String: String]
    ) throws -> [String] {
        let lines = SourceLines(of: query, count: last.ends.count)
        let changed = refusal("its sources have changed since the takeover")
        guard lines.sources.count == last.ends.count else { throw changed }

        return try last.ends.indices.map { line in
            switch (lines.sources[line], last.ends[line]) {
            case (.kafka(let index), .kafka): return JSONText.offsets(log.sources[index].offsets)
            case (.other(let index), .files(let end)):
                guard let source = query.streams[index].source as? any SparkFileSource else {
                    throw changed
                }
                let read = source.files(in: log.positions[index].entries(in: entries))
                let directory = lines.directory(of: line, in: checkpoint)
                let position = try add(read, toSource: directory, after: end)
                return position < 0 ? "-" : source.position(position)
            default: throw changed
            }
        }
    }

    /// Logs the files that Spark does not know.
    /// - Returns: the source's `logOffset`.
    private mutating func add(_ read: [SparkSourceFile], toSource index: Int, after end: Int) throws
        -> Int
    {
        let last = max(checkpoint.lastPosition(ofSource: index), end)
        let known = try checkpoint.files(ofSource: index, through: last)
        func path(_ file: SparkSourceFile) -> String {
            PercentEncoding.decodedText(Self.split(file.url).path.utf8)
        }

        // Spark logs new files before it plans their batch.
        let readPaths = Set(read.map { String(Self.split($0.url).path) })
        if let unread = known.first(where: { $0.position > end && !readPaths.contains(path($0)) }) {
            throw refusal("it has not read \(unread.url) yet; first run it with availableNow=True")
        }

        let knownPaths = Set(known.map(path))
        let new = read.filter { !knownPaths.contains(String(Self.split($0.url).path)) }.map {
            file in
            let root = Self.split((known.first ?? file).url).root
            let url = (root == "file:" ? "file://" : root) + Self.encoded(Self.split(file.url).path)
            return SparkSourceFile(url: String(url), modified: file.modified, position: last + 1)
        }
        guard !new.isEmpty else { return last }

        let isCompact = checkpoint.compacts(position: last + 1, ofSource: index)
        let lines = (isCompact ? known + new : new).map {
            JSONText.object([
                "path": JSONText.string($0.url), "timestamp": "\($0.modified)",
                "batchId": "\($0.position)",
            ])
        }
        files.append(("sources/\(index)/\(last + 1)\(isCompact ? ".compact" : "")", lines))
        return last + 1
    }

    private static func split(_ url: String) -> (root: Substring, path: Substring) {
        let root = url.prefixMatch(of: /[a-z0-9]+:(?:\/\/[^\/]*)?/)?.output ?? ""
        return (root, url.dropFirst(root.count))
    }

    /// Spark compares the texts of URLs, which Java's `URI` has encoded.
    private static func encoded(_ path: Substring) -> String {
        path.unicodeScalars.map { scalar in
            let properties = scalar.properties
            let isKept =
                scalar.isASCII
                ? properties.isAlphabetic
                    || "0123456789_-!.~'()*,;:$&+=@/".unicodeScalars.contains(scalar)
                : !properties.isWhitespace && properties.generalCategory != .control
            return isKept ? String(scalar) : PercentEncoding.component.encoded(String(scalar))
        }.joined()
    }

    private func refusal(_ cause: String) -> SparkError {
        SparkError(
            .runtime, "cannot return the query to Spark's checkpoint \(checkpoint.name): \(cause)")
    }
}

/// The rules that Spark's logs of files share.
package enum SparkFileLog {
    /// The number of batches between two compact logs. As in Spark, the existing ones decide it.
    /// - Parameter compacts: Their numbers, in ascending order.
    package static func compactInterval(after compacts: [Int64], default standard: Int64) -> Int64 {
        guard let last = compacts.last else { return standard }
        if let before = compacts.dropLast().last { return last - before }

        let count = last + 1
        return count <= standard ? count : (standard...count).first { count % $0 == 0 } ?? count
    }
}
