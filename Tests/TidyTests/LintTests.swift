import Foundation
import TestSupport
import Testing

/// `.ci/lint` on a scratch tree.
struct LintTests {
    private static let faultyFiles = [
        "Sources/New.swift": "let  spaced=1\n",
        "Tests/unused.py": "import os\n",
        "deploy/unquoted": "#!/bin/sh\nrm $1\n",
        "deploy/untyped": "#!/usr/bin/env python3\ndef double(x):\n    return 2 * x\n",
    ]

    private func lint(_ files: [String: String], exempt: [String]) async throws -> ProgramResult {
        let root = try Program.temporaryFolder("lint")
        defer { try? FileManager.default.removeItem(at: root) }
        let list = [".ci/lint-exempt.txt": exempt.joined(separator: "\n")]
        for (path, text) in files.merging(list, uniquingKeysWith: { $1 }) {
            let file = root.appending(path: path)
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
            try Data(text.utf8).write(to: file)
        }
        return try await Program.run(Program.root.appending(path: ".ci/lint"), [root.path])
    }

    @Test func eachToolRejectsAFaultInANewFile() async throws {
        let result = try await lint(Self.faultyFiles, exempt: [])
        #expect(result.status == 1)
        for tool in ["swift format", "ruff", "shellcheck", "mypy"] {
            #expect(result.output.contains("lint: \(tool) failed"), "\(result)")
        }
    }

    @Test func exemptFilesAndUntypedTestsPass() async throws {
        var files = Self.faultyFiles
        files["Tests/untyped.py"] = "def double(x):\n    return 2 * x\n"
        let result = try await lint(files, exempt: Array(Self.faultyFiles.keys))
        #expect(result.status == 0, "\(result)")
    }

    @Test func anExemptionForADeletedFileIsRejected() async throws {
        let result = try await lint([:], exempt: ["deleted.py"])
        #expect(result.status == 1 && result.errors.contains("deleted.py does not exist"))
    }
}
