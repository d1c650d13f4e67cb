internal import Glibc
internal import MillraceBase

/// Finds the checkpoints of Apache Spark that a submitted program may name on this machine.
/// Its worker may be unable to see them, and would then start their queries as new ones.
struct SparkCheckpointSearch {
    /// `SubmittedCheckpoints` describes its value.
    static let setting = "spark.submit.sparkCheckpoints"

    /// A program can append names to a path that it contains.
    private static let depthMax = 2
    private static let entriesPerDirectory = 500
    private static let programBytesMax = 1 << 20

    private var found: Set<String> = []
    private var entriesLeft = 50_000

    /// - Parameter words: The job's arguments and settings.
    /// - Returns: nil if there is no such checkpoint.
    static func value(forProgram program: String, words: [String]) -> String? {
        // This isolates string literals, the start of an f-string, and the value of KEY=VALUE.
        let texts = [text(of: program)] + words
        let parts = texts.flatMap { $0.split { "\"'{=\n".contains($0) } }
        let paths = Set(parts.map { String($0.trimmingPrefix("file:")) }).sorted()

        var search = Self()
        for path in paths where !path.isEmpty {
            guard let absolute = absolute(path) else { continue }
            search.visit(absolute, depth: 0)
        }
        return search.found.isEmpty ? nil : search.found.sorted().joined(separator: ",")
    }

    private static func text(of program: String) -> String {
        // Reading a pipe would consume the program.
        type(of: program) == S_IFREG
            ? SystemFiles.text(of: program, limit: programBytesMax) ?? "" : ""
    }

    /// - Returns: nil for the root, which programs contain as a separator.
    private static func absolute(_ path: String) -> String? {
        let own = path.split(separator: "/").filter { $0 != "." }.map { "/\($0)" }.joined()
        guard !path.hasPrefix("/") else { return own.isEmpty ? nil : own }

        return SystemFiles.workingDirectory.map { "\($0)/.\(own)" }
    }

    private static func type(of path: String) -> mode_t? {
        var status = stat()
        return stat(path, &status) == 0 ? status.st_mode & S_IFMT : nil
    }

    private mutating func visit(_ path: String, depth: Int) {
        guard Self.type(of: path) == S_IFDIR else { return }

        if Self.type(of: "\(path)/metadata") == S_IFREG, Self.type(of: "\(path)/offsets") == S_IFDIR
        {
            found.insert(path)
            return
        }

        guard depth < Self.depthMax else { return }

        for name in SystemFiles.names(in: path, limit: Self.entriesPerDirectory) ?? []
        where entriesLeft > 0 {
            entriesLeft -= 1
            visit("\(path)/\(name)", depth: depth + 1)
        }
    }
}
