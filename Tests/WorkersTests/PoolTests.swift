import Deployment
import Foundation
import MillraceBase
import MillraceNet
import Server
import Settings
import TestSupport
import Testing
import Workers

struct PlacementTests {
    private func shares(_ processes: Int, _ workers: [String], job: String = "j") -> [String: Int] {
        Dictionary(
            uniqueKeysWithValues: workers.map {
                ($0, Placement.share(of: $0, job: job, processes: processes, workers: workers))
            })
    }

    @Test func eachProcessHasOnePlaceAndTheSharesAreEven() {
        for count in 1...9 {
            let workers = (0..<count).map { "w\($0)@\($0 * 7)" }
            for processes in 0...20 {
                let all = shares(processes, workers)
                #expect(all.values.reduce(0, +) == processes)
                #expect((all.values.max() ?? 0) - (all.values.min() ?? 0) <= 1)
            }
        }
    }

    @Test func whoGoesLeavesTheOthersWhatTheyHave() {
        let workers = (0..<5).map { "w\($0)@1" }
        for job in 0..<100 {
            let before = shares(7, workers, job: "\(job)")
            for gone in workers {
                let after = shares(7, workers.filter { $0 != gone }, job: "\(job)")
                for (worker, share) in after { #expect(share >= before[worker] ?? 0) }
            }
        }
    }

    @Test func jobsAreSpreadAndAWorkerThatComesBackGetsItsOwn() {
        let workers = (0..<4).map { "w\($0)@1" }
        var counts: [String: Int] = [:]
        for job in 0..<1000 {
            let chosen = shares(1, workers, job: "job-\(job)").first { $0.value == 1 }?.key ?? ""
            counts[chosen, default: 0] += 1
            let renewed = workers.map { $0.replacingOccurrences(of: "@1", with: "@2") }
            let again = shares(1, renewed, job: "job-\(job)").first { $0.value == 1 }?.key ?? ""
            #expect(again.prefix(2) == chosen.prefix(2))
        }
        #expect(counts.values.allSatisfy { (200...300).contains($0) }, "\(counts)")
    }
}

struct JobRecordTests {
    private static let hash = String(repeating: "0a", count: 32)

    private func refusal(_ text: String) -> String? {
        do throws(PoolError) { _ = try JobRecord(Array(text.utf8), key: "j") } catch {
            return "\(error)"
        }
        return nil
    }

    private func text(
        name: String = "j", hash: String = hash, size: Int = 1, arguments: String = "[]",
        processes: Int = 1
    ) -> String {
        """
        {"name":"\(name)","executable":"\(hash)","size":\(size),"arguments":\(arguments),\
        "processes":\(processes),"submitted":0}
        """
    }

    @Test func whatAnybodyMayWriteIsReadOrRefusedWithOneLine() {
        #expect(refusal(text()) == nil)
        let wrong = [
            "", "{}", "[1]", "\u{0}", text(name: "k"), text(hash: "../../etc/passwd"),
            text(hash: Self.hash.uppercased()), text(size: 0), text(size: .max),
            text(arguments: "[\"a\\u0000b\"]"), text(arguments: "[1]"), text(processes: -1),
            text(processes: 1_000_000),
        ]
        for text in wrong {
            let line = refusal(text)
            #expect(line != nil, "\(text)")
            #expect(line?.contains("\n") != true)
        }
        for name in ["", ".", "..", "a/b", "__x", "-x", "ä", String(repeating: "x", count: 201)] {
            #expect(JobRecord.problem(ofName: name) != nil, "\(name)")
        }
        var random = SeededGenerator(seed: 4)
        let good = Array(text(arguments: "[\"--lanes\",\"4\"]").utf8)
        for _ in 0..<5000 {
            var bytes = good
            for _ in 0..<3 {
                bytes[Int.random(in: 0..<bytes.count, using: &random)] = UInt8(
                    truncatingIfNeeded: random.next())
            }
            // It may be another good one; it is no crash.
            _ = try? JobRecord(bytes, key: "j")
        }
    }

    @Test func whatIsSignedIsNameExecutableAndArguments() throws {
        let folder = try Program.temporaryFolder("signature")
        defer { try? FileManager.default.removeItem(at: folder) }
        let authority = try CertificateAuthority(commonName: "CA", days: 1)
        let other = try CertificateAuthority(commonName: "CA", days: 1)
        for (name, usage) in [("may", CertificateAuthority.Usage.submitter), ("node", .both)] {
            try authority.issue(commonName: name, names: [], usage: usage, days: 1)
                .write(to: folder.path, name: name)
        }
        func file(_ name: String) -> String { folder.appending(path: name).path }
        var record = try JobRecord(Array(text().utf8), key: "j")
        let signature = try CodeSignature(
            of: record.statement, certificate: file("may.crt"), key: file("may.key"))
        let trusted = PEMSource.inline(String(decoding: authority.certificate, as: UTF8.self))
        #expect(try signature.check(record.statement, authority: trusted).subject == "CN=may")
        record.processes = 7
        #expect(try signature.check(record.statement, authority: trusted).subject == "CN=may")
        record.arguments = ["--ca", "/etc/passwd"]
        #expect(throws: NetError.self) {
            try signature.check(record.statement, authority: trusted)
        }
        record.arguments = []
        let foreign = PEMSource.inline(String(decoding: other.certificate, as: UTF8.self))
        #expect(throws: NetError.self) {
            try signature.check(record.statement, authority: foreign)
        }
        #expect(throws: NetError.self, "a node may not submit") {
            try CodeSignature(
                of: record.statement, certificate: file("node.crt"), key: file("node.key"))
        }
        let chain = try Data(contentsOf: folder.appending(path: "node.crt"))
        let forged = CodeSignature(certificates: Array(chain), signature: signature.signature)
        #expect(throws: NetError.self) { try forged.check(record.statement, authority: trusted) }
        let old = try authority.issue(
            commonName: "old", names: [], usage: .submitter, notBefore: 1000, notAfter: 2000)
        let expired = CodeSignature(
            certificates: old.certificateChain, signature: signature.signature)
        #expect(throws: NetError.self) { try expired.check(record.statement, authority: trusted) }
    }
}

struct WorkerSettingsTests {
    @Test func whatIsWrongInTheFileIsToldWithItsLine() throws {
        func refusal(_ text: String) -> String {
            do throws(ConfigError) {
                _ = try WorkerSettings(file: ("w", text), overrides: [])
            } catch { return "\(error)" }
            return ""
        }
        let unsigned = "millrace.worker.allow.unsigned=true\n"
        #expect(refusal(unsigned) == "")
        #expect(refusal("").contains("millrace.ssl.ca.file"), "nobody runs everybody's by default")
        #expect(refusal(unsigned + "millrace.worker.usr=x").contains("w:2: unknown setting"))
        #expect(refusal(unsigned + "millrace.worker.processors=-1").hasPrefix("w:2:"))
        #expect(refusal(unsigned + "millrace.http.listener=9645").contains("not a valid host:port"))
        #expect(refusal(unsigned + "millrace.worker.name=a b").contains("worker's name"))
        #expect(refusal(unsigned + "millrace.worker.job.key.file=k").contains("be set together"))
    }
}

struct WorkerFolderTests {
    @Test func whatInitMakesIsWhatAWorkerReads() throws {
        let folder = try Program.temporaryFolder("init")
        defer { try? FileManager.default.removeItem(at: folder) }
        let host = ClusterFolders.Host(name: "a", rack: "a", inside: "a.lan", outside: "a.net")
        let made = try ClusterFolders(
            hosts: [host], workers: [.init(name: "w1", address: "w1.lan")], port: 9092,
            dataDirectory: "/data"
        ).write(to: folder.path)
        let text = try String(contentsOfFile: "\(made)/w1/worker.properties", encoding: .utf8)
        let settings = try WorkerSettings(file: ("w1", text), overrides: [])
        #expect(settings.name == "w1" && settings.bootstrap == "a.lan:9096" && settings.hasTLS)
        #expect(!settings.allowsUnsigned)
        let files = try FileManager.default.contentsOfDirectory(atPath: "\(made)/w1").sorted()
        #expect(
            files == [
                "address", "ca.crt", "install.sh", "metrics.token", "pool.key", "worker.properties",
            ], "no TLS key")
        #expect(try CodeSignature.isCertified("\(made)/submitter.crt"))
        #expect(throws: CommandError.self) {
            try ClusterFolders(
                hosts: [host], workers: [.init(name: "a", address: "b")], port: 9092,
                dataDirectory: "/data")
        }
    }
}

struct PoolCleanerTests {
    @Test func anExecutableGoesAtTheSecondLookUnlessItWasWrittenAnew() {
        var cleaner = PoolCleaner()
        func look(_ found: [String: Int64], named: Set<String>) -> Set<String> {
            cleaner.look(found.mapValues { Offset($0) }, named: named)
        }
        #expect(look(["a": 1, "b": 2], named: ["a"]).isEmpty)
        #expect(look(["a": 1, "b": 5], named: ["a"]).isEmpty, "b was submitted again")
        #expect(look(["a": 1, "b": 5], named: ["a"]) == ["b"])
        #expect(look(["a": 1], named: []).isEmpty)
        #expect(look(["a": 1], named: ["a"]).isEmpty)
        #expect(look(["a": 1], named: []).isEmpty, "it was named meanwhile")
        #expect(look(["a": 1], named: []) == ["a"])
    }

    /// Then nothing is removed.
    @Test func whatIsNamedIsNotKnownUnlessAllJobsCanBeRead() throws {
        let hash = String(repeating: "0a", count: 32)
        let record = JobRecord(
            name: "j", executable: hash, size: 1, arguments: [], processes: 1, submitted: 0)
        let bytes = try Array(JSONEncoder().encode(record))
        #expect(PoolCleaner.named(by: ["j": bytes]) == Set([hash]))
        #expect(PoolCleaner.named(by: [:]) == Set<String>())
        #expect(PoolCleaner.named(by: ["j": bytes, "k": []]) == nil)
        #expect(PoolCleaner.named(by: nil) == nil)
    }
}
