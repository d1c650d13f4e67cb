import Foundation
import MillraceStreamCore
import SparkWire
import Testing

@testable import SparkRuntime

@Suite final class CheckpointLocationTests {
    private let root = NSTemporaryDirectory() + "millrace-checkpoint-" + UUID().uuidString

    deinit { try? FileManager.default.removeItem(atPath: root) }

    private func write(_ text: String, to path: String) throws {
        let url = URL(fileURLWithPath: "\(root)/\(path)")
        try FileManager.default.createDirectory(
            at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
        try text.write(to: url, atomically: false, encoding: .utf8)
    }

    private func refusal() -> String {
        do { return "accepted as \(try CheckpointLocation(root, name: "app").id)" } catch {
            return error.message
        }
    }

    @Test func directoryIdentifiesTheQuery() throws {
        let first = try CheckpointLocation("\(root)/a/b", name: "_my app")
        #expect(
            first.topics.name == "my-app"
                && QueryTopics(owning: first.topics.triggers) == first.topics)
        try first.bind(cluster: "c", topicID: "t")
        for text in ["file://\(root)/a/b", "file:\(root)/a/b/", "FILE://localhost\(root)/a/b"] {
            let again = try CheckpointLocation(text, name: "renamed")
            #expect(
                again.topics == first.topics && again.id == first.id && again.file.cluster == "c")
        }
        #expect(
            try FileManager.default.contentsOfDirectory(atPath: "\(root)/a/b") == [
                CheckpointFile.fileName
            ])
        try FileManager.default.removeItem(atPath: root)
        #expect(try CheckpointLocation("\(root)/a/b", name: "my-app").topics != first.topics)
    }

    @Test func remoteLocationIsHashed() throws {
        let location = try CheckpointLocation("s3a://bucket/checkpoints/", name: "app")
        #expect(location.topics.job == "app.f13dd1b77c972023")
        #expect(try CheckpointLocation("s3a://bucket/other", name: "app").id != location.id)
        #expect(
            try CheckpointLocation("s3a://key:secret@bucket/a", name: "app").name
                == "s3a://bucket/a")
    }

    @Test func unreadableFilesAreRefused() throws {
        try write(#"{"version":2}"#, to: CheckpointFile.fileName)
        #expect(refusal().contains("checkpoint format 2"))
        for text in ["", #"{"version":1,"name":"a","query":"../b","id":"c"}"#] {
            try write(text, to: CheckpointFile.fileName)
            #expect(refusal().contains("is damaged"))
        }
    }
}
