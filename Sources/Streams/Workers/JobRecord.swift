internal import MillraceBase
internal import MillraceStreams

/// A job as the pool knows it: what its submitter wrote to `__millrace_jobs` under its name.
package struct JobRecord: Equatable, Sendable {
    package static let argumentsMax = 100
    package static let argumentBytesMax = 64 * 1024
    package static let processesMax = 1000
    /// Of an executable.
    package static let sizeMax = 512 << 20

    package var name: String
    /// SHA-256 of the executable, in hexadecimal.
    package var executable: String
    /// The executable's bytes.
    package var size: Int
    /// What it is given behind the pool's own arguments.
    package var arguments: [String]
    /// How many run at a time, on all workers together.
    package var processes: Int
    /// Milliseconds since 1970.
    package var submitted: Int64
    /// PEM; whoever submitted it.
    package var certificate: String?
    /// In hexadecimal, of `statement`.
    package var signature: String?
    /// Changes with each upgrade, so that processes restart even if the executable is the same.
    package var deployment: Int64?
    /// True once all processes of a job with `--until-end` have reached the end of the input.
    package var isFinished: Bool?
    /// When a worker found that the job has a source that cannot replay, in milliseconds since
    /// 1970. Workers that start later do not take that source over; see `Placement`.
    package var stickySince: Int64?
    /// Set if this record is an upgrade check and not a job. One worker then runs the executable's
    /// `upgrade` command once, with these flags.
    package var check: [String]?
    /// The name of the only worker that may run the job (`--on`); nil if any worker may.
    package var worker: String?
    /// Whether `executable` and `size` describe a bundle, which `millrace-sql` runs.
    package var isBundle = false
    /// Whether the bundle has a PySpark program and not a SQL script.
    package var isProgram = false
    /// The lanes that `job rescale` has set for the queries of a PySpark program.
    package var lanes: Int?
    /// The member of the workers' group that last started the driver; see `ProgramPlacement`.
    package var driver: String?
    /// Whether the bundle has `--files`, `--archives` or `--requirements`.
    package var hasDependencies = false
    /// Which of those flags the bundle has. The `job upgrade` of version 0.4.0 reads this.
    package var dependencyFlags: [String] = []
    /// The members of the workers' group that have reported that they have prepared the job, and
    /// that they cannot start it; see `Placement.eligible`.
    package var preparedOn: [String] = []
    package var failsOn: [String] = []
    /// Whether output to a place that the worker deletes is an error. For a job that was submitted
    /// before 0.5.0 it is a warning.
    package var refusesTemporaryOutput = false
    /// The versions that upgrades have replaced, newest first, each with its own signature.
    package var earlier: [JobRecord] = []
    /// Set if workers may undo the upgrade of a PySpark job; see `upgradeFailure`.
    package var rollsBackUntil: Int64?
    /// Why a worker has returned to this version.
    package var rollbackCause: String?

    /// The record's key in the jobs topic.
    package var key: String { check == nil ? name : Self.checkKey(of: name) }

    /// The key of a job's upgrade check. It is not a valid job name.
    package static func checkKey(of job: String) -> String { "\(job)+check" }
    static func isCheckKey(_ key: String) -> Bool { key.hasSuffix(checkKey(of: "")) }

    /// Whether this is a check that its command, killed a day or more ago, did not remove.
    /// - Parameter now: Milliseconds since 1970.
    package func isAbandoned(at now: Int64) -> Bool { check != nil && submitted < now - 86_400_000 }

    /// Whether one process is the driver of a PySpark program, and the others are executors.
    package var hasExecutors: Bool { isProgram && processes > 1 && check == nil }

    /// Whether an exit with code 0 means that the job has finished.
    var stopsAtEnd: Bool { isProgram || arguments.contains("--until-end") }

    /// Whether a worker may run the job.
    /// - Parameter member: `NAME@RUN`, as in the group of the workers.
    package func mayRun(on member: String) -> Bool {
        worker == nil || Placement.name(of: member) == worker
    }

    package init(
        name: String, executable: String, size: Int, arguments: [String], processes: Int,
        submitted: Int64, worker: String? = nil
    ) {
        self.worker = worker
        (self.name, self.executable, self.size) = (name, executable, size)
        (self.arguments, self.processes, self.submitted) = (arguments, processes, submitted)
    }

    /// Reads a record that anybody may have written.
    /// - Parameter key: of the record: the job's name.
    /// - Throws: one line that says what is wrong.
    package init(_ bytes: [UInt8], key: String) throws(PoolError) {
        self = try PoolJSON.read(bytes)
        if let problem { throw PoolError(problem) }
        guard self.key == key else {
            throw PoolError("the job name '\(name)' does not match the key of its record")
        }
    }

    /// What nobody would run, in one line.
    package var problem: String? {
        if let problem = Self.problem(ofName: name) { return problem }
        if let worker, Self.problem(ofName: worker) != nil {
            return "'\(worker.prefix(80))' is not a valid worker name"
        }
        let isDigest = executable.utf8.count == 64 && [UInt8](hexText: executable) != nil
        guard isDigest, executable == executable.lowercased() else {
            return "'\(executable.prefix(80))' is not a valid SHA-256 digest"
        }
        guard (1...Self.sizeMax).contains(size) else {
            return "the executable size must be 1 to \(Self.sizeMax) bytes, not \(size)"
        }
        let arguments = arguments + (check ?? [])
        let bytes = arguments.reduce(0) { $0 + $1.utf8.count }
        guard arguments.count <= Self.argumentsMax, bytes <= Self.argumentBytesMax else {
            return
                "too many or too long job arguments: the limit is \(Self.argumentsMax) arguments "
                + "and \(Self.argumentBytesMax) bytes in total"
        }
        guard !arguments.contains(where: { $0.utf8.contains(0) }) else {
            return "job arguments must not contain a NUL byte"
        }
        guard (0...Self.processesMax).contains(processes) else {
            return "the number of processes must be 0 to \(Self.processesMax), not \(processes)"
        }
        if let lanes, !(1...256).contains(lanes) {
            return "a PySpark job has 1 to 256 lanes, not \(lanes)"
        }
        return nil
    }

    /// The name is also that of a group, of topics and of folders.
    package static func problem(ofName name: String) -> String? {
        let isGood =
            (1...200).contains(name.utf8.count) && name.first != "." && name.first != "-"
            && !name.hasPrefix("__")
            && name.utf8.allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                    UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "."),
                    UInt8(ascii: "_"):
                    true
                default: false
                }
            }
        guard !isGood else { return nil }
        return
            "'\(name.prefix(80))' is not a valid job name: use 1 to 200 characters from a-z A-Z "
            + "0-9 . _ - and start with a letter or digit"
    }

    /// What the submitter signs: the executable, its arguments, its worker and the job's name,
    /// which selects the secrets. Any client may change the numbers of processes and lanes.
    package var statement: [UInt8] {
        // No part holds a zero byte, so it can be read in one way only.
        let kind =
            check.map { ["millrace upgrade check 1", "\($0.count)"] + $0 } ?? ["millrace job 1"]
        let pin = worker.map { ["millrace on worker 1", $0] } ?? []
        let form = isBundle ? [isProgram ? "millrace spark bundle 1" : "millrace sql bundle 1"] : []
        let parts = form + pin + kind + [name, executable] + arguments
        return Array(parts.joined(separator: "\0").utf8)
    }

    /// Whether processes of the other record may go on under this one.
    package func runsTheSame(as other: JobRecord) -> Bool {
        executable == other.executable && arguments == other.arguments && check == other.check
            && deployment == other.deployment && worker == other.worker
            && isBundle == other.isBundle && isProgram == other.isProgram && lanes == other.lanes
            && hasExecutors == other.hasExecutors
    }
}

/// Something about the pool that cannot be, or was refused: one line.
package struct PoolError: Error, Equatable, Sendable, CustomStringConvertible {
    package let description: String
    package init(_ description: String) { self.description = description }
}

/// Values in the pool's topics.
enum PoolJSON {
    static func read<Value: Decodable>(_ bytes: [UInt8]) throws(PoolError) -> Value {
        do {
            return try bytes.withUnsafeBufferPointer { try JSONReader().read(Value.self, from: $0) }
        } catch { throw PoolError("\(error)") }
    }

    static func bytes<Value: Encodable>(_ value: Value) throws(PoolError) -> [UInt8] {
        let writer = JSONWriter()
        do { try writer.encode(value) } catch { throw PoolError("\(error)") }
        return writer.withBytes { Array($0) }
    }
}
