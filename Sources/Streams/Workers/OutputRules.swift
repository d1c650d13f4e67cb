internal import MillraceBase

/// Tells job processes which directories the worker deletes. `OutputPlace` applies the rules.
///
/// Each line has an action and a directory. The innermost directory that contains a path decides.
enum OutputRules {
    static let variable = "MILLRACE_OUTPUT_RULES"
    /// Starts the line with which a process reports the action `warn`.
    static let warningStart = "millrace: warning: temporary output: "

    /// A line of /proc/self/mountinfo.
    private struct Mount {
        let id: Substring
        let parent: Substring
        let path: String
        /// Whether systemd has created it for `PrivateTmp=yes` or `PrivateTmp=disconnected`.
        let isPrivate: Bool

        init?(_ line: String) {
            let fields = line.split(separator: " ")
            guard fields.count > 4 else { return nil }

            id = fields[0]
            parent = fields[1]
            path = String(fields[4]).replacing("\\040", with: " ")
            isPrivate =
                fields[3].contains("/systemd-private-")
                || fields[3] == fields[4] && line.contains(" - tmpfs ")
        }
    }

    static func text(for record: JobRecord, in folder: JobFolder, workerDirectory: String) -> String
    {
        let action = record.refusesTemporaryOutput ? "refuse" : "warn"
        var lines = [
            "\(action) \(workerDirectory)/run", "\(action) \(workerDirectory)/state",
            "scratch \(folder.scratch)",
        ]
        // Every release has refused the working directory of a program.
        if record.isProgram { lines.append("refuse \(folder.path)/bundle") }

        let mounts = mounts()
        for path in ["/tmp", "/var/tmp"] {
            guard let top = mounts.last(where: { $0.path == path }), top.isPrivate else { continue }
            lines.append("\(action) \(path)")
            lines += mounts.filter { $0.parent == top.id }.map { "allow \($0.path)" }
        }
        return lines.joined(separator: "\n")
    }

    /// Empty without /proc, which systemd requires.
    private static func mounts() -> [Mount] {
        SystemFiles.lines(of: "/proc/self/mountinfo").compactMap { Mount($0) }
    }
}
