internal import CommandIO
internal import MillraceBase
internal import MillraceClient
internal import MillraceRuntime
internal import Workers

/// Switches the workers to a checked version, and back if it fails.
extension VersionChange {
    /// How long the command waits for the first batches of a version that has started.
    private static let watchTime = Duration.seconds(30)

    func deploy(_ checked: JobRecord) throws(CLIError) {
        var next = checked
        if next.isProgram, !invocation.has("no-rollback") {
            next.rollsBackUntil = SystemClock.milliseconds() + JobRecord.rollbackWindowMs
        }
        try replace(current, with: next)
        guard next.processes > 0 else { return }

        switch try awaitOutcome(of: next) {
        case .works: break
        case .starting:
            try JobUpgradeCommand.awaitStart(of: next, kind.rawValue, pool, within: .seconds(15))
            Terminal.warning(
                "the new version runs, but has not finished its first batches; see millrace job "
                    + "describe \(next.name)")
        case .rolledBack(let cause): throw failure(cause, "the job was rolled back")
        case .failed(let cause):
            if invocation.has("no-rollback") { throw failure(cause, "the job keeps it") }
            do throws(CLIError) { try undo(next) } catch {
                throw failure(cause, "the job was not rolled back (\(error.message))")
            }
            throw failure(cause, "the job was rolled back")
        }
        if invocation.has("resync") { try JobResyncCommand.awaitEnd(of: next.name, invocation) }
    }

    private func failure(_ cause: String, _ consequence: String) -> CLIError {
        CLIError("the new version of job \(current.name) failed, and \(consequence): \(cause)")
    }

    private func replace(_ old: JobRecord, with new: JobRecord) throws(CLIError) {
        try JobPoolCommand.change { [pool] () async throws(ClientError) in
            try await pool.replace(old, with: new)
        }
        // A worker that restarts would run the check again and repeat its options.
        removeCheck(of: new)
    }

    private func progress(of next: JobRecord) throws(CLIError) -> JobPool.UpgradeProgress {
        try blocking { [pool] () async throws(ClientError) in
            try await pool.progress(ofUpgrade: next)
        }
    }

    private func awaitOutcome(of next: JobRecord) throws(CLIError) -> JobPool.UpgradeProgress {
        // Each query of a program takes over its own checkpoint.
        if !next.isProgram, let cause = try awaitMigration(to: next) { return .failed(cause) }

        let timeout = JobStateCommands.timeout(invocation)
        return try blocking { [pool] () async throws(ClientError) in
            if next.hasDependencies {
                _ = try await pool.awaitPreparations(of: next, within: timeout)
            }
            return try await pool.outcome(ofUpgrade: next, within: min(timeout, Self.watchTime))
        }
    }

    /// Waits until a SQL or Swift job has taken over the state.
    /// - Returns: why it has failed to.
    private func awaitMigration(to next: JobRecord) throws(CLIError) -> String? {
        let control = JobControl(job: next.name, client: try invocation.clientSettings())
        let end = ContinuousClock.now + JobStateCommands.timeout(invocation)
        while true {
            do throws(CLIError) {
                try JobStateCommands.perform("the upgrade", of: next.name) {
                    () async throws(ClientError) in
                    try await control.waitForUpgrade(timeout: .seconds(5))
                }
                return nil
            } catch {
                if error.exitCode == .failed { return error.message }
                guard error.exitCode == .unreachable, .now < end else { throw error }
            }
            if case .failed(let cause) = try progress(of: next) { return cause }
        }
    }

    private func undo(_ next: JobRecord) throws(CLIError) {
        guard let restored = next.undone(at: SystemClock.milliseconds()) else { return }
        defer { removeCheck(of: restored) }

        // A SQL or Swift job takes its state back by an upgrade of its own.
        if !restored.isProgram {
            var checked = restored
            if try !maySign(partsOf: current) { checked.signature = nil }
            let renames = try invocation.pairs("rename-state").flatMap {
                ["--rename-state", "\($0.value)=\($0.key)"]
            }

            let executable = try downloads.executable(of: current)
            var problem = try check(checked, executable, flags: ["--defer"]).failure
            if problem != nil, !renames.isEmpty {
                checked.submitted += 1
                problem = try check(checked, executable, flags: ["--defer"] + renames).failure
                removeCheck(of: checked)
            }
            if let problem { throw CLIError("\(problem); pass such flags to job rollback") }
        }

        do throws(CLIError) { try replace(next, with: restored) } catch {
            guard case .rolledBack = try progress(of: next) else { throw error }
        }
    }
}
