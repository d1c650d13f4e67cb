import Foundation
import TestSupport
import Testing

/// Rolling restarts and upgrades, and readiness under systemd.
struct RollTests {
    private static let release = "1a4c4b5"
    private static let givenExecutable = ProcessInfo.processInfo.environment["MILLRACE_OLD"]

    private static func shell(_ script: String) async throws -> ProgramResult {
        try await Program.run(
            URL(fileURLWithPath: "/bin/sh"), ["-ec", "cd \"$0\"\n\(script)", Program.root.path],
            timeout: .seconds(3600))
    }

    private static func hasRelease() async throws -> Bool {
        guard givenExecutable == nil else { return true }
        return try await shell("git cat-file -e \(release)^{commit}").status == 0
    }

    /// Builds the release from the Git history, unless `MILLRACE_OLD` names its executable.
    private static func releaseExecutable() async throws -> String {
        if let givenExecutable { return givenExecutable }
        let directory = ".build/release-\(release)"
        let build = try await shell(
            """
            mkdir -p \(directory)
            git archive \(release) | tar -x -C \(directory)
            swift build --package-path \(directory) --product millrace
            """)
        try #require(build.status == 0, "\(build.output.suffix(2000))\(build.errors.suffix(2000))")
        return Program.root.appending(path: "\(directory)/.build/debug/millrace").path
    }

    @Test func rollUnderLoadStopsOnFailureAndResumes() async throws {
        try await Story.run("roll.py")
    }

    @Test(
        .enabled(if: Soak.minutes != nil, "make soak"),
        .enabled("requires commit 1a4c4b5: run git fetch --unshallow, or set MILLRACE_OLD") {
            try await hasRelease()
        })
    func soakRollingUpgradeUnderLoad() async throws {
        let old = try await Self.releaseExecutable()
        try await Story.run("roll.py", ["--old", old], timeout: .seconds(600))
    }

    @Test func nodeReportsReadinessToSystemd() async throws {
        try await Story.run("systemd_notify.py")
    }

    @Test(.enabled(if: Soak.minutes != nil, "make soak"))
    func soakNodeWithoutQuorumDoesNotBlockSystemd() async throws {
        try await Story.run("systemd_notify.py", ["--without-quorum"])
    }
}
