internal import CommandIO
internal import MillraceBase
internal import MillraceClient
internal import Operations
internal import Workers

/// The steps of an upgrade or a rollback: print the differences, check the state, and deploy.
struct VersionChange {
    enum Kind: String {
        case upgrade = "upgraded"
        case rollback = "rolled back"
    }

    let kind: Kind
    let invocation: Invocation
    let pool: JobPool
    let current: JobRecord
    let downloads: JobDownloads
    /// The flags that say what becomes of the state of a SQL or Swift job.
    private let stateFlags: [String]

    init(_ kind: Kind, _ invocation: Invocation) throws(CLIError) {
        self.kind = kind
        self.invocation = invocation
        _ = try invocation.pairs("rename-state")

        let job = try JobView.job(invocation)
        current = try job.record.mapError { CLIError($0.description) }.get()
        stateFlags = try Self.stateFlags(invocation, isProgram: current.isProgram)
        pool = try JobPoolCommand.pool(invocation)
        downloads = try JobDownloads(from: pool)
    }

    private static func stateFlags(
        _ invocation: Invocation, isProgram: Bool
    ) throws(CLIError) -> [String] {
        var flags = ["drop-state", "rename-state"].flatMap { name in
            invocation.all(name).flatMap { ["--\(name)", $0] }
        }
        flags += ["resync", "trust-parameters"].filter(invocation.has).map { "--\($0)" }
        if isProgram, let flag = flags.first {
            throw .usage(
                "\(flag) does not apply to a PySpark program; to start a query with empty state, "
                    + "give it a new checkpointLocation")
        }

        // A program's bundle has the reset as a setting.
        if !isProgram, invocation.has("reset-watermark") { flags.append("--reset-watermark") }
        return flags
    }

    private var refusal: String { "job \(current.name) was not \(kind.rawValue)" }

    func maySign(partsOf record: JobRecord) throws(CLIError) -> Bool {
        try attempt { try pool.maySign(partsOf: record) }
    }

    /// The path of the running version's bundle; nil if it has none, or nothing of it is kept.
    func currentBundle() throws(CLIError) -> String? {
        guard current.isBundle, !invocation.has("reset") else { return nil }
        do { return try downloads.path(of: current) } catch {
            throw CLIError(
                "\(refusal): \(error.message); to replace its settings and files too, run job "
                    + "upgrade with --reset")
        }
    }

    func run(
        to version: JobRecord, _ executable: Executable, signs: Bool
    ) throws(CLIError) -> ExitCode {
        var next = try attempt {
            try pool.successor(
                of: current, running: version, signs: signs, at: SystemClock.milliseconds())
        }

        let changes = try compareBundles(&next, executable) + differences(from: next)
        show(changes)

        let flags = [invocation.has("dry-run") ? "--dry-run" : "--defer"] + stateFlags
        defer { removeCheck(of: next) }
        let check = try check(next, executable, flags: flags)
        show(Self.lines(of: check))

        func report(_ result: String, _ sentence: String) {
            invocation.report(
                sentence,
                json: .object([
                    ("name", .text(current.name)), ("executable", .text(version.executable)),
                    ("result", .text(result)), ("changes", .list(changes.map { .text($0) })),
                    ("output", .list(check.output.map { .text($0) })),
                ]))
        }

        if let failure = check.failure {
            if invocation.output == .json { report("refused", "") }
            let isUnsigned = !signs && current.signature == nil && failure.contains("not signed")
            throw CLIError(
                "\(refusal): \(failure.trimmingPrefix("exited with code 1: "))"
                    + (isUnsigned ? "; to sign an unsigned job, also pass --reset" : ""))
        }
        if invocation.has("dry-run") {
            let effects =
                current.isProgram
                ? "Nothing was written through Spark's API, but the program's own Python code ran."
                : "The job was not changed."
            report("compatible", "\(current.name) can be \(kind.rawValue). \(effects)")
            return .done
        }

        do throws(CLIError) { try deploy(next) } catch {
            if invocation.output == .json { report("failed", "") }
            throw error
        }
        if current.processes == 0 {
            report(
                "deferred",
                "\(current.name) is halted. It is \(kind.rawValue) when you scale it up.")
        } else if kind == .upgrade {
            report("upgraded", "Upgraded \(current.name).")
        } else {
            report("rolled_back", "Rolled back \(current.name).")
        }
        return .done
    }

    // MARK: Differences

    /// Also records which dependencies the new bundle has, including those that it has kept.
    private func compareBundles(
        _ next: inout JobRecord, _ executable: Executable
    ) throws(CLIError) -> [String] {
        let summary = next.executable == current.executable ? "kept" : "changed"
        guard next.isBundle, current.isBundle else { return ["\(summary): the executable"] }

        // With --reset, an upgrade also replaces a bundle that is lost.
        guard let old = try currentBundle() ?? (try? downloads.path(of: current)) else {
            return ["\(summary): the whole bundle"]
        }
        var words = ["job-compare", old, try downloads.add("new", executable.bytes)]
        if !["drop-state", "rename-state", "resync"].contains(where: invocation.has) {
            words.append("--check-order")
        }

        let output = try SQLProgram.output(of: words, failure: refusal)
        let lines = String(decoding: output, as: UTF8.self)
            .split(separator: "\n", omittingEmptySubsequences: false)
        next.dependencyFlags = lines[0].split(separator: " ").map(String.init)
        next.hasDependencies = !next.dependencyFlags.isEmpty
        return lines.dropFirst().map(String.init)
    }

    /// Arguments are not shown, because they may have secrets.
    private func differences(from next: JobRecord) -> [String] {
        var lines: [String] = []
        if next.arguments != current.arguments {
            lines.append("\(next.arguments.isEmpty ? "removed" : "changed"): the arguments")
        } else if !next.arguments.isEmpty {
            lines.append("kept: the arguments")
        }

        if let worker = next.worker {
            lines.append("\(worker == current.worker ? "kept" : "changed"): --on \(worker)")
        } else if let worker = current.worker {
            lines.append("removed: --on \(worker)")
        }
        return lines
    }

    // MARK: The check

    func check(
        _ next: JobRecord, _ executable: Executable, flags: [String]
    ) throws(CLIError) -> JobPool.CheckResult {
        let timeout = JobStateCommands.timeout(invocation)
        return try blocking { [pool] () async throws(ClientError) in
            try await pool.check(next, executable, flags: flags, within: timeout)
        }
    }

    /// The workers remove a check that is left behind.
    func removeCheck(of next: JobRecord) {
        try? blocking { [pool] () async throws(ClientError) in
            try await pool.removeCheck(of: next)
        }
    }

    /// The check's output without the deferral, which this command ends, and without the failure.
    private static func lines(of check: JobPool.CheckResult) -> [String] {
        var lines = check.output.filter {
            !$0.hasSuffix("so there is nothing to upgrade")
                && $0 != "the next start of this build performs the upgrade"
        }
        guard let failure = check.failure else { return lines }

        // The failure has the exception and its line in the program.
        if let start = lines.lastIndex(where: { $0.hasPrefix("Traceback (most recent") }) {
            lines.removeSubrange(start...)
        }
        return lines.filter { !failure.hasSuffix($0) && !$0.hasSuffix(failure.suffix(60)) }
    }

    private func show(_ lines: [String]) {
        guard invocation.output != .json else { return }
        for line in lines { Terminal.write(line.escapedForDisplay() + "\n") }
    }
}
