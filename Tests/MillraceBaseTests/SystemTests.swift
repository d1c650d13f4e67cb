import Foundation
import MillraceBase
import Testing

final class SystemTests {
    let root: String

    init() throws {
        let prefix = FileManager.default.temporaryDirectory.path + "/millrace-system-"
        root = try #require(SystemFiles.createTemporaryDirectory(prefix: prefix))
    }

    deinit { SystemFiles.remove(root) }

    @Test func aFileIsReadWholeOrToALimit() throws {
        let bytes = (0..<200_001).map { UInt8(truncatingIfNeeded: $0 &* 7) }
        #expect(SystemFiles.create("\(root)/a", with: bytes))
        #expect(FileManager.default.contents(atPath: "\(root)/a") == Data(bytes))
        #expect(SystemFiles.read("\(root)/a") == bytes)
        #expect(SystemFiles.read("\(root)/a", limit: 70_000) == Array(bytes[..<70_000]))

        #expect(!SystemFiles.create("\(root)/a", with: [1]))
        #expect(SystemFiles.create("\(root)/a", with: "x\n\ny\n".utf8, replaces: true))
        #expect(SystemFiles.lines(of: "\(root)/a") == ["x", "y"])
    }

    @Test func aFailedReadLeavesItsCause() {
        for (path, cause) in [("\(root)/missing", ENOENT), (root, EISDIR)] {
            let found = SystemFiles.read(path)
            let code = errno
            #expect(found == nil && code == cause)
        }
    }

    @Test func aPipeWithoutAWriterNeedNotWait() {
        #expect(mkfifo("\(root)/pipe", 0o600) == 0)
        #expect(SystemFiles.read("\(root)/pipe", waits: false) == [])
    }

    @Test func removingATreeFollowsNoLink() {
        #expect(SystemFiles.createDirectories("\(root)/tree/a/b"))
        #expect(SystemFiles.createDirectories("\(root)/other"))
        #expect(SystemFiles.create("\(root)/other/kept", with: [1]))
        #expect(symlink("\(root)/other", "\(root)/tree/a/link") == 0)
        #expect(symlink("\(root)/other", "\(root)/link") == 0)
        #expect(chmod("\(root)/tree/a", 0o500) == 0)

        for name in ["tree", "link", "missing"] { #expect(SystemFiles.remove("\(root)/\(name)")) }
        #expect(SystemFiles.names(in: root) == ["other"])
        #expect(SystemFiles.names(in: "\(root)/other") == ["kept"])
    }

    @Test func aChildGetsItsDescriptorsAndEnvironment() throws {
        let log = ProcessStart.Source.file("\(root)/log", flags: O_WRONLY | O_CREAT)
        var start = ProcessStart(
            ["sh", "-c", #"cat; echo "$WORD$HOME" >&2; exit 3"#],
            descriptors: [(0, .nothing), (1, log), (2, .copy(1))])
        start.environment = ["WORD=one"]

        #expect(ProcessStart.wait(for: try #require(start.spawn())) == 3 << 8)
        #expect(SystemFiles.text(of: "\(root)/log") == "one\n")
    }

    @Test func aMissingProgramLeavesItsCause() {
        let process = ProcessStart(["\(root)/missing"], descriptors: []).spawn()
        let code = errno
        #expect(process == nil && code == ENOENT)
    }
}
