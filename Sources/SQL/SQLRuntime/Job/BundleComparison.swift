internal import MillraceBase
package import QueryHost
internal import SQLEngine

/// Describes what an upgrade or a rollback changes in a job's bundle, and what it keeps.
package struct BundleComparison {
    private struct Version {
        let bundle: JobBundle
        /// A hash of each file, by path.
        let files: [String: Int]

        init(path: String) throws(HostError) {
            var hashes: [String: Int] = [:]
            bundle = try BundleFiles.withContents(of: path) { bytes throws(HostError) in
                try JobBundle(bytes, unpackingInto: nil) { path, contents in
                    var hasher = Hasher()
                    hasher.combine(bytes: UnsafeRawBufferPointer(contents))
                    hashes[path] = hasher.finalize()
                }
            }
            files = hashes
        }

        var isProgram: Bool { bundle.isProgram }

        /// A hash of each part, by the words with which it was submitted.
        var parts: [String: Int] {
            let own = JobDependencies.directory
            var paths: [String: String] = [:]
            for name in bundle.listedFiles {
                paths["\(isProgram ? "--py-files" : "python.files") \(name)"] = name
            }
            for name in bundle.dataFiles { paths["--files \(name)"] = name }
            for name in bundle.archives { paths["--archives \(name)"] = "\(own)/archives/\(name)" }
            if bundle.hasRequirements { paths["--requirements"] = "\(own)/requirements" }

            var parts = paths.mapValues { path in
                files.filter { $0.key == path || $0.key.hasPrefix("\(path)/") }.hashValue
            }
            if isProgram {
                parts["the program"] = files[bundle.scriptName]
            } else {
                parts["the script"] = bundle.script.hashValue
                if bundle.usesPython { parts["the Python code"] = bundle.codeHashes.hashValue }
            }
            return parts
        }

        /// The values that a user has chosen, by flag.
        var settings: [String: String] {
            guard isProgram else {
                return bundle.settings[JobBundle.registryKey].map { ["--schema-registry": $0] }
                    ?? [:]
            }

            var settings = ["--python": bundle.interpreter]
            for (key, value) in bundle.settings where !ownSettings.contains(key) {
                settings[key == JobBundle.registryKey ? "--schema-registry" : "--conf \(key)"] =
                    value
            }
            return settings
        }

        func stateInputs() throws(HostError) -> StateInputs {
            StateInputs(try JobScript(bundle, directory: ".").validate().plan)
        }
    }

    private static let ownSettings = ["spark.millrace.watermarkReset"]
    private static let secretWords = ["password", "secret", "token", "key", "credential", "jaas"]

    private let old: Version
    private let new: Version

    package init(old oldPath: String, new newPath: String) throws(HostError) {
        old = try Version(path: oldPath)
        new = try Version(path: newPath)
    }

    /// Writes a line with the names of the new bundle's dependency flags, and then the differences.
    package func write() throws(HostError) {
        let parts = new.parts.keys
        let flags = ["requirements", "files", "archives"].filter { flag in
            parts.contains { $0.hasPrefix("--\(flag)") }
        }
        let lines = [flags.joined(separator: " ")] + differences.map { $0.escapedForDisplay() }
        try BundleTransfer.write(ValueWriter(), after: lines.joined(separator: "\n"))
    }

    /// Refuses a script whose operators would get each other's state. A worker cannot see that.
    package func checkOrderOfStates() throws(HostError) {
        guard !old.isProgram, !new.isProgram, old.bundle.script != new.bundle.script else { return }

        let operators: String?
        do throws(HostError) {
            operators = try new.stateInputs().reordered(since: old.stateInputs())
        } catch {
            // An upgrade must be able to replace a script that no longer compiles.
            return Console.warn("the order of the states is not checked: \(error.message)")
        }
        guard let operators else { return }
        throw HostError(
            "the \(operators) have another order, so each would get the state of another; keep "
                + "their order, or say what becomes of the states with --rename-state or "
                + "--drop-state")
    }

    private var differences: [String] {
        let parts = Self.compare(old.parts, new.parts) { _, _ in nil }
        let settings = Self.compare(old.settings, new.settings) { name, value in
            let isSecret = Self.secretWords.contains { name.lowercased().contains($0) }
            return isSecret || value.contains("@") ? nil : value
        }
        return (parts + settings).sorted()
    }

    /// - Parameter text: Returns nil for a value that is not shown.
    private static func compare<Value: Equatable>(
        _ old: [String: Value], _ new: [String: Value], text: (String, Value) -> String?
    ) -> [String] {
        Set(old.keys).union(new.keys).map { name in
            let before = old[name].flatMap { text(name, $0) }
            let after = new[name].flatMap { text(name, $0) }
            let shown = name + (after.map { " = \($0)" } ?? "")

            if old[name] == new[name] { return "kept: \(shown)" }
            if old[name] == nil { return "added: \(shown)" }
            let verb = new[name] == nil ? "removed" : "changed"
            return "\(verb): \(shown)" + (before.map { " (was \($0))" } ?? "")
        }
    }
}
