import Foundation
import TestSupport
import Testing

/// The life of a cluster of `millrace local`, apart from what other tests use of it.
struct LocalTests {
    private func local(_ verb: String, _ folder: URL, _ more: String...) async throws
        -> ProgramResult
    {
        try await Program.run(
            Program.millrace, ["local", verb, "--dir", folder.path] + more, timeout: .seconds(60))
    }

    @Test func aClusterIsMadeStoppedKilledStartedAndRemoved() async throws {
        let folder = try Program.temporaryFolder("local")
        defer { try? FileManager.default.removeItem(at: folder) }
        let up = try await local("up", folder, "-o", "json", "--config", "num.partitions=3")
        try #require(up.status == 0, "\(up.errors)")
        let document = try #require(
            try JSONSerialization.jsonObject(with: Data(up.output.utf8)) as? [String: Any])
        #expect(document["ca"] is NSNull)
        let bootstrap = try #require(document["bootstrap"] as? [String: Any])
        #expect(bootstrap["tls"] is NSNull)
        let node = try #require((document["nodes"] as? [[String: Any]])?.first)
        let pidFile = try #require(node["pid_file"] as? String)
        let first = try String(contentsOfFile: pidFile, encoding: .utf8)
        #expect(first == "\(node["pid"] as? Int ?? 0)\n")
        let streams = try ["0", "1", "2"].map { descriptor in
            try FileManager.default.destinationOfSymbolicLink(
                atPath: "/proc/\(first.dropLast())/fd/\(descriptor)")
        }
        let log = node["log_file"] as? String ?? ""
        #expect(streams == ["/dev/null", log, log], "none of the caller's streams are open")

        let again = try await local("up", folder)
        #expect(again.status == 1)
        #expect(again.errors.contains("is not empty"))
        #expect(try await local("status", folder).status == 0)
        #expect(try await local("kill", folder).status == 0)
        let down = try await local("status", folder)
        #expect(down.status == 2)
        #expect(down.output.contains("stopped"))
        #expect(try await local("start", folder).status == 0)
        #expect(try String(contentsOfFile: pidFile, encoding: .utf8) != first)
        #expect(try await local("stop", folder).status == 0)
        #expect(try await local("down", folder, "--delete").status == 0)
        #expect(!FileManager.default.fileExists(atPath: folder.path))
        #expect(try await local("start", folder).status == 1)
    }

    private func processID(_ folder: URL) throws -> Int32 {
        let text = try String(
            contentsOf: folder.appending(path: "node-1/node.pid"), encoding: .utf8)
        return try #require(Int32(text.trimmingCharacters(in: .whitespacesAndNewlines)))
    }

    /// Waits until something holds.
    private func wait(until holds: () async throws -> Bool) async throws {
        let end = ContinuousClock.now + .seconds(30)
        while !(try await holds()) {
            try #require(.now < end, "it does not come about")
            try await Task.sleep(for: .milliseconds(2))
        }
    }

    @Test func aNodeThatDiedOrWasKilledIsToldOf() async throws {
        let folder = try Program.temporaryFolder("local")
        defer { try? FileManager.default.removeItem(at: folder) }
        do {
            try await deaths(folder)
        } catch {
            _ = try? await local("kill", folder)  // a node may run or not
            throw error
        }
    }

    private func deaths(_ folder: URL) async throws {
        try #require(try await local("up", folder).status == 0)
        let again = try await local("start", folder)
        #expect(again.status == 0 && again.errors == "node 1 is already running\n", "\(again)")

        kill(try processID(folder), SIGKILL)
        try await wait { try await !local("status", folder).output.contains(" serving ") }
        let died = try await local("status", folder)
        #expect(died.status == 2 && died.output.contains(" died "), "\(died)")
        let stop = try await local("stop", folder)
        #expect(stop.status == 1 && stop.output.contains(" stopped "), "\(stop)")
        #expect(stop.errors.hasPrefix("millrace: node 1 had already exited unexpectedly: see "))
        #expect(try await local("stop", folder).status == 0, "it is stopped, and was told of")

        try #require(try await local("start", folder).status == 0)
        let process = try processID(folder)
        kill(process, SIGSTOP)
        // Until it has stopped it may still take what waits for it.
        try await wait {
            try String(contentsOfFile: "/proc/\(process)/status", encoding: .utf8)
                .contains("State:\tT")
        }
        // This signal stays pending. It kills the node when `stop` resumes it, with its logs open.
        kill(process, SIGALRM)
        let unclean = try await local("stop", folder)
        #expect(unclean.status == 1, "\(unclean)")
        #expect(unclean.errors.contains("millrace: node 1 did not stop cleanly"), "\(unclean)")
        try #require(try await local("start", folder).status == 0)
        let clean = try await local("stop", folder)
        #expect(clean.status == 0 && clean.errors.isEmpty, "\(clean)")

        try #require(try await local("start", folder).status == 0)
        kill(try processID(folder), SIGKILL)
        try await wait { try await !local("status", folder).output.contains(" serving ") }
        let removed = try await local("down", folder, "--delete")
        #expect(removed.status == 0, "\(removed)")
        #expect(
            removed.errors.hasPrefix(
                "Stopped and removed.\nmillrace: node 1 had already exited unexpectedly: "
                    + "its last log line was \""),
            "\(removed)")
        #expect(!FileManager.default.fileExists(atPath: folder.path))
    }

    @Test func aNodeIsPausedAndGoesOnByTheIdOfItsSettings() async throws {
        let folder = try Program.temporaryFolder("local")
        defer { try? FileManager.default.removeItem(at: folder) }
        let up = try await local("up", folder, "--config", "node.id=0", "-o", "json")
        try #require(up.status == 0, "\(up)")
        #expect(up.output.contains("\"id\": 0,"))
        let pause = try await local("pause", folder, "--node", "0")
        #expect(pause.status == 0 && pause.output.contains(" paused "), "\(pause)")
        #expect(try await local("status", folder).status == 2)
        #expect(try await local("resume", folder, "--node", "1").status == 64)
        let resume = try await local("resume", folder)
        #expect(resume.status == 0 && resume.output.contains(" serving "), "\(resume)")
        #expect(try await local("down", folder, "--delete").status == 0)
    }

    @Test func workerIsPausedAndResumed() async throws {
        let folder = try Program.temporaryFolder("local")
        defer { try? FileManager.default.removeItem(at: folder) }
        try #require(try await local("up", folder, "--workers", "1").status == 0)
        let pause = try await local("pause", folder, "worker-1")
        #expect(pause.status == 0, "\(pause)")
        #expect(pause.output.contains(" paused ") && pause.output.contains(" serving "), "\(pause)")
        #expect(try await local("status", folder).status == 2)
        #expect(try await local("resume", folder).output.contains(" running "))
        #expect(try await local("pause", folder, "worker-2").status == 64)
        #expect(try await local("pause", folder, "worker-1").status == 0)
        #expect(try await local("down", folder, "--delete").status == 0)
    }

    @Test func failedStartLeavesOnlyItsLog() async throws {
        let folder = try Program.temporaryFolder("local")
        defer { try? FileManager.default.removeItem(at: folder) }
        // Both nodes keep running, but their requests to each other are too large.
        let up = try await local(
            "up", folder, "--nodes", "2", "--timeout", "500ms", "--config",
            "socket.request.max.bytes=30")
        #expect(up.status == 3 && up.errors.contains("/failed-start.log; the new cluster"), "\(up)")
        let files = FileManager.default
        #expect(try files.contentsOfDirectory(atPath: folder.path) == ["failed-start.log"])
        let left = try files.contentsOfDirectory(atPath: "/proc").filter {
            (try? String(contentsOfFile: "/proc/\($0)/cmdline", encoding: .utf8))?
                .contains(folder.path) == true
        }
        #expect(left == [])
        #expect(try await local("up", folder).status == 0)
        #expect(try await local("down", folder, "--delete").status == 0)
    }

    @Test func aFolderThatIsNoClusterIsRefusedByEveryVerb() async throws {
        let folder = try Program.temporaryFolder("local")
        defer { try? FileManager.default.removeItem(at: folder) }
        try Data().write(to: folder.appending(path: "notes.txt"))
        for verb in ["down", "status", "start", "stop", "kill", "pause", "resume"] {
            let result = try await local(verb, folder)
            #expect(result.status == 1 && result.output.isEmpty, "\(verb)")
            #expect(
                result.errors == "millrace: \(folder.path) contains no local cluster: "
                    + "create one with millrace local up --dir \(folder.path)\n")
        }
        let up = try await local("up", folder)
        #expect(up.status == 1, "\(up)")
        #expect(
            up.errors == "millrace: \(folder.path) is not empty (it contains notes.txt): "
                + "use an empty or new directory\n")
    }

    @Test func aSettingThatIsRefusedLeavesTheDirectoryEmpty() async throws {
        let folder = try Program.temporaryFolder("local")
        defer { try? FileManager.default.removeItem(at: folder) }
        let up = try await local("up", folder, "--config", "num.partitons=3")
        #expect(up.status == 1)
        #expect(up.errors.contains("num.partitions"), "the nearest name: \(up.errors)")
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path).isEmpty)
        let tls = try await local("up", folder, "--tls", "--config", "num.partitons=3")
        #expect(tls.status == 1 && tls.errors.contains("num.partitions"), "\(tls)")
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path).isEmpty)
    }
}
