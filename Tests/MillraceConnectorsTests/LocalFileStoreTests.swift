import Foundation
import MillraceConnectors
import MillraceStreams
import TestSupport
import Testing

/// The file store of a local directory.
@Suite final class LocalFileStoreTests {
    private let top: String
    private let root: String
    private let store: any FileStore

    init() throws {
        top = try Program.temporaryFolder("store").path
        root = top + "/root"
        store = try FileLocation.directory(root).open(ConnectorContext(job: "j", name: "c"))
    }

    deinit { try? FileManager.default.removeItem(atPath: top) }

    private func listing() throws -> [FileEntry] {
        var entries: [FileEntry] = []
        try store.list { entries.append($0) }
        return entries.sorted { $0.path < $1.path }
    }

    private func names(in directory: String) throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: directory).sorted()
    }

    @Test func writeCreatesDirectoriesAndReplacesFiles() throws {
        #expect(try !store.exists("a/b/file"))
        try store.write("a/b/file", contents: [9])
        try store.write("a/b/file", contents: [1, 2, 3, 4])
        let file = try #require(try listing().first)
        #expect(try store.exists("a/b/file") && file.path == "a/b/file" && file.size == 4)
        #expect(try store.read(file, at: 1, count: 2) == [2, 3])
        #expect(try store.read(file, at: 3, count: .max) == [4])
        #expect(try store.read(file, at: 9, count: 1) == [])
        #expect(try names(in: root) == ["a"])
    }

    @Test func listingSkipsHiddenNamesSpecialFilesAndLoops() throws {
        for path in ["plain", "sub/line\nbreak", ".hidden", "_SUCCESS", "_temporary/x", "sub/.x"] {
            try store.write(path, contents: [1])
        }
        #expect(mkfifo(root + "/fifo", 0o600) == 0)
        let links = ["link": "plain", "self": "self", "dangling": "none", "sub/up": ".."]
        for (name, target) in links { #expect(symlink(target, "\(root)/\(name)") == 0) }
        #expect(try listing().map(\.path) == ["link", "plain", "sub/line\nbreak"])
    }

    @Test func aLinkedDirectoryIsReadButAnAliasRepeatsNoFile() throws {
        try store.write("sub/file", contents: [1])
        #expect(mkdir(top + "/other", 0o700) == 0)
        try Data([2]).write(to: URL(fileURLWithPath: top + "/other/more"))
        let links = ["alias": "sub", "a": "../other", "b": "../other", "day=1": "sub"]
        for (name, target) in links { #expect(symlink(target, "\(root)/\(name)") == 0) }
        #expect(symlink(root, top + "/other/back=1") == 0)

        #expect(try listing().map(\.path) == ["a/more", "day=1/file", "sub/file"])
        #expect(try store.read(try listing()[0], at: 0, count: 1) == [2])
    }

    @Test func aWriterRemovesALinkAndNotItsDirectory() throws {
        try store.write("sub/file", contents: [1])
        #expect(symlink("sub", root + "/alias") == 0)
        let managed = try #require(store as? any ManagedFileStore)
        var paths: [String] = []
        try managed.list(where: { _, _ in true }, visit: { paths.append($0.path) })
        #expect(paths.sorted() == ["alias", "sub/file"])

        try managed.remove("alias")
        #expect(try names(in: root) == ["sub"] && names(in: root + "/sub") == ["file"])
    }

    @Test func namesThatAreNotUTF8StayDistinctAndReadable() throws {
        try store.write("x", contents: [])
        #expect(unlink(root + "/x") == 0)
        let names: [[UInt8]] = [[0xE9], [0xE8], Array("\u{FFFD}E9".utf8), Array("é".utf8)]
        for (index, name) in names.enumerated() {
            let path = (Array("\(root)/".utf8) + name + [0]).map(CChar.init(bitPattern:))
            let file = open(path, O_WRONLY | O_CREAT, 0o600)
            #expect(write(file, [UInt8(index)], 1) == 1 && close(file) == 0)
        }
        let contents = try listing().flatMap { try store.read($0, at: 0, count: 9) ?? [] }
        #expect(contents.sorted() == [0, 1, 2, 3])
    }

    @Test func readDetectsChangedAndRemovedFiles() throws {
        try store.write("file", contents: [1])
        let file = try #require(try listing().first)
        try store.write("file", contents: [1, 2])
        let error = #expect(throws: FileChanged.self) {
            try self.store.read(file, at: 0, count: 1)
        }
        #expect(error?.description.hasPrefix("\(root)/file changed") == true)
        #expect(unlink(root + "/file") == 0)
        #expect(try store.read(file, at: 0, count: 1) == nil)
        #expect(mkfifo(root + "/file", 0o600) == 0)
        #expect(throws: FileChanged.self) { try self.store.read(file, at: 0, count: 1) }
    }

    @Test(arguments: ["../x", "a/../../x", "/x", "a//x", ".", "", "a/", "x\0y", "out/x"])
    func writesStayInsideTheDirectory(path: String) throws {
        try store.write("file", contents: [1])
        #expect(symlink(top, root + "/out") == 0)
        #expect(throws: ConnectorError.self) { try self.store.write(path, contents: [1]) }
        #expect(try names(in: top) == ["root"] && names(in: root) == ["file", "out"])
    }

    @Test func onlyAbandonedTemporaryFilesAreRemoved() throws {
        #expect(mkdir(root, 0o700) == 0)
        for name in [".millrace-tmp-killed", ".millrace-tmp-live", ".other"] {
            try Data([1]).write(to: URL(fileURLWithPath: "\(root)/\(name)"))
        }
        let live = open(root + "/.millrace-tmp-live", O_RDWR | O_CLOEXEC)
        defer { close(live) }
        #expect(flock(live, LOCK_EX) == 0)
        // A file server's clock can be far behind.
        #expect(futimens(live, [timespec(), timespec()]) == 0)
        try store.write("file", contents: [1])
        #expect(try names(in: root) == [".millrace-tmp-live", ".other", "file"])
    }

    @Test func aMissingDirectoryCannotBeListed() {
        let error = #expect(throws: ConnectorError.self) { try self.listing() }
        #expect(error?.needsAction == true)
        #expect(error?.description.hasPrefix("cannot list \(root): No such file") == true)
    }

    @Test func aURLIsRefusedWithoutItsPassword() {
        let location: FileLocation = "s3://key:hunter2@bucket/prefix"
        #expect(location.problem?.contains("FileLocation.s3") == true)
        #expect(!"\(location) \(location.problem ?? "")".contains("hunter2"))
        #expect(FileLocation.directory("").problem != nil)
        #expect(FileLocation.directory("/data/a://b").problem == nil)
    }
}
