import Foundation
import PackagePlugin

/// Generates `buildCommit` and `buildTime`, which identify a build in `millrace --version`.
///
/// They are a generated source of the executable and not values in `Package.swift`, so a new
/// commit recompiles no other module and does not depend on SwiftPM's manifest cache.
@main
struct VersionPlugin: BuildToolPlugin {
    /// The sources that a target has outside its own directory.
    private static let otherSources = [
        "SQLPython": "Sources/Python/_millrace", "SQLEngine": "Sources/Spark/SparkFunctions",
    ]

    func createBuildCommands(context: PluginContext, target: any Target) throws -> [Command] {
        let root = context.package.directoryURL
        let script = root.appending(path: "Sources/Plugins/record-build")
        let output = context.pluginWorkDirectoryURL.appending(path: "BuildCommit.swift")
        let targets = [target] + target.recursiveTargetDependencies
        let others = targets.compactMap { Self.otherSources[$0.name] }
            .map { root.appending(path: $0) }
        let modules = (targets.map(\.directoryURL) + others).sorted { $0.path < $1.path }
        // The command runs when one of these changes. The script decides whether the build is new.
        let inputs = [root, script] + gitDirectories(of: root) + modules + modules.flatMap(files)
        return [
            .buildCommand(
                displayName: "Recording the version", executable: URL(filePath: "/bin/sh"),
                arguments: ([script, root, output] + modules).map(\.path),
                environment: ["PATH": ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin"],
                inputFiles: inputs, outputFiles: [output])
        ]
    }

    private func files(below directory: URL) -> [URL] {
        let entries = FileManager.default.enumerator(
            at: directory, includingPropertiesForKeys: nil, options: .skipsHiddenFiles)
        return (entries?.compactMap { $0 as? URL } ?? []).sorted { $0.path < $1.path }
            .filter { !$0.pathComponents.contains("__pycache__") }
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
