internal import CommandIO
internal import MillraceBase
internal import Operations
internal import Storage

/// `millrace log`: what stands in the files of a partition.
enum LogCommand {
    static let all: [Command] = [
        Command(
            path: ["log", "dump"],
            summary: "Show a partition's log files and check them for corruption",
            details: """
                Never modifies files. PATH is a partition directory, a .log segment file, or an
                offset checkpoint file of a data directory. The exit code is 2 if data is corrupt.

                  millrace log dump /var/lib/millrace/clicks-0 --records
                """,
            arguments: [Argument("path", "Partition directory, .log file or checkpoint file")],
            flags: [
                Flag("records", "Include the records of each batch"),
                Flag("indexes", "Include index entries"),
            ], run: dump),
        Command(
            path: ["log", "drop-damaged"],
            summary: "Give up the damaged records of a partition on a stopped node",
            details: """
                Use it only if no replica has an intact copy, and run it as the node's user. The
                other records keep their offsets, and readers continue after the lost ones. It
                needs twice the size of a segment in memory.

                  millrace log drop-damaged /var/lib/millrace/clicks-0
                """,
            arguments: [Argument("path", "Partition directory")],
            flags: [TopicCommand.yes], run: dropDamaged),
    ]

    private static func dropDamaged(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        var path = invocation.argument(0) ?? ""
        while path.count > 1, path.hasSuffix("/") { path.removeLast() }
        let found = try attempt { try DamageRemoval(of: path, fileSystem: PosixFileSystem()) }
        guard let removal = found else {
            throw CLIError(
                "\(path) is not a partition directory of a node that has stopped cleanly: "
                    + "stop the node with SIGTERM")
        }

        let offsets = removal.offsets
            .map { "\($0.lowerBound.rawValue) to \($0.upperBound.rawValue - 1)" }
            .joined(separator: ", ")
        guard !offsets.isEmpty else {
            Terminal.note("\(path) has no damaged records")
            return .done
        }
        try invocation.confirm("Give up the records at offsets \(offsets)?")
        try attempt { try removal.perform() }
        Terminal.note("dropped the records at offsets \(offsets)")
        return .done
    }

    private static func dump(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        var path = invocation.argument(0) ?? ""
        while path.count > 1, path.hasSuffix("/") { path.removeLast() }
        if path.hasSuffix("-checkpoint"), !path.hasSuffix("leader-epoch-checkpoint") {
            return try checkpoint(path, invocation)
        }
        let partition = try load(path, invocation)
        let defects =
            partition.defects + partition.snapshots.flatMap(\.defects)
            + partition.segments.flatMap(\.defects)
        let report = LogReport(
            hasRecords: invocation.has("records"), hasIndexes: invocation.has("indexes"))
        if invocation.output == .json {
            invocation.write(report.json(partition, defects))
        } else {
            report.show(
                partition, wide: invocation.output == .wide, headers: !invocation.has("no-headers"))
        }
        for defect in defects {
            let place = defect.position.map { " at byte \($0)" } ?? ""
            Terminal.error("corrupt: \(defect.file)\(place): \(defect.reason)")
        }
        return defects.isEmpty ? .done : .unhealthy
    }

    private static func load(
        _ path: String, _ invocation: Invocation
    ) throws(CLIError) -> LogDump.Partition {
        let files = PosixFileSystem()
        let records = invocation.has("records")
        guard path.hasSuffix(".log") else { return try partition(in: path, records: records) }
        let slash = path.lastIndex(of: "/")
        let folder = slash.map { String(path[..<$0]) } ?? "."
        let name = slash.map { path[path.index(after: $0)...] } ?? path[...]
        guard let base = Int64(name.dropLast(4)) else {
            throw .usage("\(path) is not a log segment: the file name must be a base offset")
        }
        var partition = LogDump.Partition(name: folder)
        partition.segments = try attempt {
            [try LogDump.segment(Offset(base), in: folder, fileSystem: files, records: records)]
        }
        return partition
    }

    private static func partition(
        in path: String, records: Bool
    ) throws(CLIError) -> LogDump.Partition {
        let files = PosixFileSystem()
        let partition = try attempt { () throws(StorageError) -> LogDump.Partition? in
            do throws(FileFault) {
                guard try files.attributes(path)?.isDirectory ?? true else { return nil }
            } catch {
                throw .file(error)
            }
            return try LogDump.partition(path, fileSystem: files, records: records)
        }
        guard let partition else {
            throw CLIError(
                "\(path) is not a partition directory, .log file or offset checkpoint")
        }
        guard !partition.segments.isEmpty else {
            throw CLIError("\(path) is not a partition directory: it contains no .log file")
        }
        return partition
    }

    private static func checkpoint(
        _ path: String, _ invocation: Invocation
    ) throws(CLIError) -> ExitCode {
        let found = try attempt {
            try LogDump.checkpoint(path, fileSystem: PosixFileSystem())
        }.sorted { $0.key < $1.key }
        invocation.show(
            Listing(
                columns: [Column("PARTITION"), Column("OFFSET", right: true)],
                rows: found.map { [$0.key, "\($0.value.rawValue)"] },
                json: .list(
                    found.map {
                        .object([
                            ("partition", .text($0.key)), ("offset", JSONValue($0.value.rawValue)),
                        ])
                    })))
        return .done
    }
}
