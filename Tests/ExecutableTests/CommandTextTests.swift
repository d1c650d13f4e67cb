import Foundation
import TestSupport
import Testing

/// The version, the generated pages, and text that commands must or must not print.
struct CommandTextTests {
    @Test func versionNamesACommitOfThisRepository() async throws {
        let result = try await Program.run(Program.millrace, ["--version"])
        let line = result.output.replacing(", quick build: not optimized", with: "")
        let match = try #require(
            line.wholeMatch(of: /millrace \d+\.\d+\.\d+\.\d{14} \(commit (\w+)\)\n/))
        func resolve(_ name: String) async throws -> ProgramResult {
            try await Program.run(
                URL(fileURLWithPath: "/usr/bin/env"),
                ["git", "--git-dir=\(Program.root.path)/.git", "rev-parse", "\(name)^{commit}"])
        }
        guard try await resolve("HEAD").status == 0 else {
            #expect(match.1 == "unknown")
            return
        }
        // HEAD may have moved since the build.
        #expect(try await resolve(String(match.1)).output.hasPrefix(match.1))
        #expect(match.1.count >= 12 && match.1.allSatisfy(\.isHexDigit))
    }

    @Test func errorsNeverQuoteAPasswordOrKey() async throws {
        let pem = "-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----"
        for arguments in [
            ["server", "--override", "ssl.key.password:hunter2"],
            ["server", "--override", "ssl.key.password", "hunter2"],
            ["server", "--override=ssl.key.password=", "hunter2"],
            ["server", "ssl.key.password=hunter2"],
            ["server", "--override", "ssl.key.password=", "--hunter2"],
            ["worker", "--config", pem],
            ["config", "set", "broker", "1", "ssl.key.password hunter2"],
            ["config", "unset", "broker", "1", "ssl.key.password=hunter2"],
            ["produce", "t", "--header", "Authorization: hunter2"],
            ["topic", "list", "--cert", pem, "--key", pem],
            ["cert", "show", pem],
            ["cert", "show", "--", pem],
        ] {
            let result = try await Program.run(
                Program.millrace, arguments,
                environment: ["MILLRACE_BOOTSTRAP_SERVER": "127.0.0.1:1"])
            #expect(result.status != 0 && result.errors.hasPrefix("millrace: "), "\(arguments)")
            #expect(!(result.output + result.errors).contains("hunter2"), "\(result.errors)")
        }
    }

    @Test func clusterInitWarnsThatAnInsecureClusterIsOpen() async throws {
        let folder = try Program.temporaryFolder("init")
        defer { try? FileManager.default.removeItem(at: folder) }
        let warning = "open to anyone who can reach it"
        let help = try await Program.run(Program.millrace, ["cluster", "init", "--help"])
        #expect(help.output.contains(warning))
        for form in ["text", "json"] {
            let out = folder.appending(path: form).path
            let result = try await Program.run(
                Program.millrace,
                [
                    "cluster", "init", "--insecure", "--host", "a=127.0.0.1", "--out", out, "-o",
                    form,
                ])
            #expect(result.status == 0 && result.errors.contains(warning), "\(result.errors)")
        }
    }

    @Test func storageFaultsChangeASimulation() async throws {
        var summaries: Set<String> = []
        for flags in [[], ["--storage-faults=lost-writes"], ["--storage-faults=power-cuts"]] {
            let result = try await Program.run(
                Program.millrace, ["simulate", "--seed", "1", "--seconds", "5"] + flags)
            #expect(result.status == 0, "\(result)")
            summaries.insert(result.output)
        }
        #expect(summaries.count == 3)
    }

    @Test func docsLeavesOtherPagesAlone() async throws {
        let folder = try Program.temporaryFolder("reference")
        defer { try? FileManager.default.removeItem(at: folder) }
        let others = ["metrics.md", "log-codes.md"].map { folder.appending(path: $0) }
        for page in others { try Data("kept".utf8).write(to: page) }
        #expect(
            try await Program.run(Program.millrace, ["docs", "--dir", folder.path]).status == 0)
        for page in others { #expect(try String(contentsOf: page, encoding: .utf8) == "kept") }
        let commands = try String(
            contentsOf: folder.appending(path: "commands.md"), encoding: .utf8)
        #expect(commands.contains("## millrace produce"))
    }
}
