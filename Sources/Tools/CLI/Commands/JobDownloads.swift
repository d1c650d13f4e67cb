internal import CommandIO
internal import Glibc
internal import MillraceBase
internal import Workers

/// A temporary directory for the files of a submitted job.
struct JobDownloads {
    private let pool: JobPool
    private let directory: String

    init(from pool: JobPool) throws(CLIError) {
        let variable = getenv("TMPDIR").map { String(cString: $0) } ?? ""
        let parent = variable.hasPrefix("/") ? variable : "/tmp"
        self.pool = pool
        directory = "\(parent)/millrace-\(UInt32.random(in: 0 ... .max))"
        guard mkdir(directory, 0o700) == 0 else {
            throw CLIError("cannot create \(directory): \(errorText(errno))")
        }
    }

    /// Downloads the executable or the bundle of a record, and returns its path.
    func path(of record: JobRecord) throws(CLIError) -> String {
        let path = "\(directory)/\(record.executable)"
        if access(path, F_OK) != 0 {
            try JobPoolCommand.change { await pool.download(record, into: directory) }
        }
        return path
    }

    func executable(of record: JobRecord) throws(CLIError) -> Executable {
        let path = try path(of: record)
        return try attempt { try Executable(path: path) }
    }

    /// Writes a file, and returns its path.
    func add(_ name: String, _ bytes: [UInt8]) throws(CLIError) -> String {
        let path = "\(directory)/\(name)"
        guard SystemFiles.create(path, with: bytes, replaces: true) else {
            throw CLIError("cannot write \(path): \(errorText(errno))")
        }
        return path
    }

    func remove() { SystemFiles.remove(directory) }
}
