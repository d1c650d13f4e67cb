import Foundation
import PackagePlugin

/// Generates the `buildCommit` constant that `millrace --version` prints.
///
/// The commit is a generated source of the executable and not a value in `Package.swift`, so a new
/// commit recompiles no other module and does not depend on SwiftPM's manifest cache.
@main
struct VersionPlugin: BuildToolPlugin {
    /// Arguments: the package directory and the output file. An unchanged file is not rewritten.
    /// `--git-dir` keeps git from reporting a repository that merely contains the package.
    private static let script = """
        commit=$(git --git-dir="$1/.git" rev-parse --verify --short=12 HEAD 2>/dev/null) ||
            commit=unknown
        line="let buildCommit = \\"$commit\\""
        [ "$(cat "$2" 2>/dev/null)" = "$line" ] || echo "$line" >"$2"
        """

    func createBuildCommands(context: PluginContext, target: any Target) throws -> [Command] {
        let root = context.package.directoryURL
        let output = context.pluginWorkDirectoryURL.appending(path: "BuildCommit.swift")
        return [
            .buildCommand(
                displayName: "Recording the commit", executable: URL(filePath: "/bin/sh"),
                arguments: ["-c", Self.script, "sh", root.path, output.path],
                environment: ["PATH": ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin"],
                inputFiles: [root] + gitDirectories(of: root), outputFiles: [output])
        ]
    }

    /// The directories in which git creates a lock file whenever HEAD moves, which updates their
    /// modification time. Empty if the package is not a git checkout.
    private func gitDirectories(of root: URL) -> [URL] {
        var directory = root.appending(path: ".git")
        // In a worktree or submodule, `.git` is a file that names the directory.
        if let text = try? String(contentsOf: directory, encoding: .utf8),
            text.hasPrefix("gitdir: ")
        {
            let path = text.dropFirst("gitdir: ".count).trimmingCharacters(in: .newlines)
            directory = path.hasPrefix("/") ? URL(filePath: path) : root.appending(path: path)
        }
        return [directory.standardized, directory.appending(path: "reftable").standardized]
            .filter { FileManager.default.fileExists(atPath: $0.path) }
    }
}
