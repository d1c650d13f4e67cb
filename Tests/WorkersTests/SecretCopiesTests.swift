import Foundation
import MillraceConfig
import TestSupport
import Testing
import Workers

/// The worker's copies of a job's secrets follow the originals.
final class SecretCopiesTests {
    private let root: URL
    private let source: String
    private let copies: SecretCopies
    private let files = FileManager.default

    init() throws {
        root = try Program.temporaryFolder("secrets")
        source = root.path + "/source"
        try files.createDirectory(atPath: source, withIntermediateDirectories: false)
        copies = try SecretCopies(of: source, at: root.path + "/copies")
    }

    deinit { try? FileManager.default.removeItem(at: root) }

    private func write(_ text: String, to name: String) throws {
        try text.write(toFile: "\(source)/\(name)", atomically: true, encoding: .utf8)
    }

    private func contents(of path: String? = nil) throws -> [String: String] {
        let path = path ?? copies.path
        return try files.contentsOfDirectory(atPath: path).reduce(into: [:]) { all, name in
            all[name] = try String(contentsOfFile: "\(path)/\(name)", encoding: .utf8)
        }
    }

    @Test func copiesFollowNewChangedAndDeletedSecrets() throws {
        try write("one\n", to: "a")
        try write("", to: "empty")
        #expect(copies.refresh().isEmpty)
        #expect(try contents() == ["a": "one\n", "empty": ""])
        let mode = try files.attributesOfItem(atPath: copies.path + "/a")[.posixPermissions]
        #expect(mode as? Int == 0o400)
        try write("two\n", to: "a")
        try write("b", to: "b")
        try files.removeItem(atPath: source + "/empty")
        #expect(copies.refresh().isEmpty)
        #expect(try contents() == ["a": "two\n", "b": "b"])
        try files.removeItem(atPath: source)
        #expect(copies.refresh().isEmpty)
        #expect(try contents().isEmpty)
    }

    @Test func kubernetesVolumeIsCopiedAndRotated() throws {
        try files.createSymbolicLink(atPath: source + "/key", withDestinationPath: "..data/key")
        for version in ["1", "2"] {
            try files.createDirectory(
                atPath: "\(source)/..\(version)", withIntermediateDirectories: false)
            try write(version, to: "..\(version)/key")
            #expect(symlink("..\(version)", source + "/..new") == 0)
            #expect(rename(source + "/..new", source + "/..data") == 0)
            #expect(copies.refresh().isEmpty)
            #expect(try contents() == ["key": version])
        }
    }

    @Test func onlyRegularFilesAreCopied() throws {
        #expect(mkfifo(source + "/pipe", 0o600) == 0 && mkdir(source + "/directory", 0o700) == 0)
        #expect(symlink("missing", source + "/dangling") == 0)
        #expect(copies.refresh().isEmpty)
        #expect(try contents().isEmpty)
    }

    @Test func exceededLimitIsReportedOnceAndKeepsThePreviousCopy() throws {
        let largest = String(repeating: "x", count: SecretCopies.bytesMax)
        try write(largest, to: "a")
        #expect(copies.refresh().isEmpty)
        try write(largest + "x", to: "a")
        #expect(copies.refresh() == ["\(source)/a is too large: a secret has at most 65536 bytes"])
        #expect(copies.refresh().isEmpty)
        for number in 1...SecretCopies.countMax { try write("", to: "\(number)") }
        #expect(copies.refresh() == ["\(source) has more than 100 files; remove some"])
        #expect(try contents() == ["a": largest])
    }

    @Test func renamedDirectoryIsStillRefreshedAndEmptied() throws {
        let moved = root.path + "/moved"
        #expect(rename(copies.path, moved) == 0 && mkdir(copies.path, 0o700) == 0)
        try write("one", to: "a")
        #expect(copies.refresh().isEmpty)
        #expect(try contents().isEmpty)
        #expect(try contents(of: moved) == ["a": "one"])
        copies.remove()
        #expect(copies.refresh().isEmpty)
        #expect(try contents(of: moved).isEmpty)
    }
}

/// URLs with passwords are refused and never shown.
struct URLPasswordTests {
    @Test(arguments: [
        "postgresql://app:hunter2@db:5432/sales", "postgres://:hunter2@db/sales",
        "postgresql://app:a/b#c?hunter2@db/sales", "postgresql://app@corp:hunter2@db",
        "postgresql://app:12hunter2 x@db", "postgresql://app:@hunter2@db",
        "postgresql://db/sales?user=app&password=hunter2", "jdbc:sqlserver://db;Password=hunter2",
        "http://first:80/,https://app:hunter2@second",
    ])
    func passwordIsRefusedAndHidden(url: String) {
        for arguments in [["--param", "database=\(url)"], ["--param=database=\(url)"], [url]] {
            let error = #expect(throws: PoolError.self) {
                try JobRecord.refusePasswords(in: arguments)
            }
            let subject = arguments == [url] ? "job argument 1" : "'database'"
            #expect(error?.description.hasPrefix("\(subject) contains a URL") == true)
            #expect(error?.description.contains("hunter2") == false)
        }
        #expect(!URLPassword.redacted("unexpected argument \(url)").contains("hunter2"))
    }

    @Test(arguments: [
        "postgresql://app@db:5432/sales", "postgresql://app@[::1]:5432/sales", "sqlite:/a:b@c",
        "http://localhost:9000/a@b", "s3://bucket/a:b@c", "postgresql://app:@db/sales", "://",
        "postgresql://a:1,b:2/sales?user=app@corp", "postgresql://db/sales?password=&user=app", "",
    ])
    func otherTextIsAccepted(text: String) throws {
        try JobRecord.refusePasswords(in: ["--param", "database=\(text)"])
        #expect(URLPassword.redacted(text) == text)
    }
}
