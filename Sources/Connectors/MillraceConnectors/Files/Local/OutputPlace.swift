internal import Glibc
internal import MillraceBase
package import MillraceStreams
internal import Synchronization

/// Keeps a job's output away from the directories that its worker deletes.
///
/// The worker's `OutputRules` lists them. _millrace/jobs/output.py applies the same list.
package enum OutputPlace {
    private enum Action: Substring { case allow, refuse, warn, scratch }

    private struct Rule {
        let action: Action
        let directory: [String]
    }

    /// Empty outside a worker.
    private static let rules: [Rule] = {
        let text = getenv("MILLRACE_OUTPUT_RULES").map { String(cString: $0) } ?? ""
        return text.split(separator: "\n").compactMap { line in
            let word = line.prefix { $0 != " " }
            let directory = resolved(String(line.dropFirst(word.count + 1)))
            return Action(rawValue: word).map { Rule(action: $0, directory: directory) }
        }
    }()
    private static let hasWarned = Atomic(false)

    /// Whether the worker deletes a local path.
    package static func isTemporary(_ path: String) -> Bool { action(for: path) != .allow }

    /// Refuses output to a temporary path, or warns if the job is older than this rule.
    /// - Parameter isStream: Whether a checkpoint outlasts the run, which excludes its scratch
    ///   directory too.
    package static func check(_ path: String, isStream: Bool = false) throws(ConnectorError) {
        let action = action(for: path)
        guard action != .allow, action != .scratch || isStream else { return }

        let message =
            "temporary output: the worker deletes '\(path)' when the job's process or the worker "
            + "stops; write to a bucket, to a directory that all workers have mounted, or with "
            + "--on WORKER to one such as /srv/output; a batch write that the same run reads back "
            + "can use $MILLRACE_SCRATCH_DIR"
        guard action == .warn else { throw ConnectorError(message, needsAction: true) }
        guard !hasWarned.exchange(true, ordering: .relaxed) else { return }

        // The worker copies this line into the job's status.
        let line = "millrace: warning: \(message)\n"
        _ = write(STDERR_FILENO, line, line.utf8.count)
    }

    /// The rule of the innermost directory decides.
    private static func action(for path: String) -> Action {
        guard !rules.isEmpty else { return .allow }

        let names = resolved(path)
        let matches = rules.filter { names.starts(with: $0.directory) }
        return matches.max { $0.directory.count < $1.directory.count }?.action ?? .allow
    }

    /// The names in the absolute path without symbolic links. The path need not exist.
    private static func resolved(_ path: String) -> [String] {
        var names = path.hasPrefix("/") ? [] : existing(".") ?? []
        for name in path.pathNames where name != "." {
            if name == ".." { _ = names.popLast() } else { names.append(name) }
            names = existing("/" + names.joined(separator: "/")) ?? names
        }
        return names
    }

    private static func existing(_ path: String) -> [String]? {
        SystemFiles.resolved(path)?.pathNames
    }
}
