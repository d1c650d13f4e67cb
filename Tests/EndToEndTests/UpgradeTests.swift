import Foundation
import TestSupport
import Testing

/// The current build opens and continues the data that released builds wrote (Tests/Fixtures).
struct UpgradeTests {
    private static let directory = Program.root.appending(path: "Tests/Fixtures")

    private static func archives() throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: directory.path)
            .filter { $0.hasSuffix(".tar.gz") }.sorted()
    }

    @Test(
        .enabled("requires permission to create a network namespace") {
            try await Story.canHaveOwnNetwork()
        }, arguments: try archives())
    func dataOfAReleasedBuildOpensAndContinues(archive: String) async throws {
        try await Story.run(
            "upgrade.py", [Self.directory.appending(path: archive).path], inOwnNetwork: true,
            timeout: .seconds(240))
    }

    @Test func everyReleaseHasItsFixtures() throws {
        let required = [
            "177a90d-one-node", "1a4c4b5-one-node", "1a4c4b5-three-nodes", "1a4c4b5-job",
        ]
        #expect(Set(try Self.archives()).isSuperset(of: required.map { "\($0).tar.gz" }))
    }
}
