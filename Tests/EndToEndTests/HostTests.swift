import Foundation
import TestSupport
import Testing

/// Clusters on hosts of `deploy/lab`, each with an address, a disk and processes of its own.
struct HostTests {
    @Test(
        .enabled("needs root, and the right to make namespaces") {
            try await Lab.isPermitted.value
        })
    func thePageOfOperationsLeadsToAClusterThatSurvives() async throws {
        try await Story.run("operations_page.py", inOwnNetwork: true, timeout: .seconds(300))
    }

    @Test(.enabled("only under make soak, and as root") { try await Lab.isSoaking() })
    func soakWhatFailsIsSurvivedAsThePageSays() async throws {
        try await Story.run("hosts_faults.py", inOwnNetwork: true, timeout: .seconds(300))
    }

    @Test func clusterAddAndGoogleCloudScriptWriteCorrectFiles() async throws {
        try await Story.run("host_files.py")
    }

    @Test func addedHostJoinsAndBackupIsRestoredAtNewAddresses() async throws {
        try await Story.run("restore.py")
    }

    @Test(.enabled("only under make soak, and as root") { try await Lab.isSoaking() })
    func soakMaintenancePageWorksAsWritten() async throws {
        try await Story.run("maintenance_page.py", inOwnNetwork: true, timeout: .seconds(600))
    }

    @Test(.enabled("only under make soak, and as root") { try await Lab.isSoaking() })
    func soakGoogleCloudScriptInstallsClusterInLab() async throws {
        try await Story.run("google_cloud.py", inOwnNetwork: true, timeout: .seconds(600))
    }

    @Test(.enabled("only under make soak, and as root") { try await Lab.isSoaking() })
    func soakOpenClusterIsSecuredUnderLoad() async throws {
        try await Story.run("secure_migration.py", inOwnNetwork: true, timeout: .seconds(400))
    }

    @Test(.enabled("only under make soak, and as root") { try await Lab.isSoaking() })
    func soakWordsAreCountedOnceThoughHostsOfWorkersFail() async throws {
        try await Story.run("hosts_workers.py", inOwnNetwork: true, timeout: .seconds(300))
    }

    @Test(.enabled("only under make soak, and as root") { try await Lab.isSoaking() })
    func soakOfHostsUnderRandomFaults() async throws {
        let length = Soak.length(share: 0.15)
        try await Story.run(
            "hosts_soak.py",
            [
                "--seed", "\(Int.random(in: 1...1_000_000))",
                "--seconds", "\(length.components.seconds)",
            ], inOwnNetwork: true, timeout: length + .seconds(600))
    }
}

/// What can be done here.
enum Lab {
    static func isSoaking() async throws -> Bool {
        guard Soak.minutes != nil else { return false }
        return try await isPermitted.value
    }

    /// Whether `deploy/lab` can do its work; tried once.
    static let isPermitted = Task {
        guard geteuid() == 0 else { return false }
        let lab = Program.root.appending(path: "deploy/lab/lab").path
        let check = try await Program.run(
            URL(fileURLWithPath: "/usr/bin/env"), ["unshare", "--net", lab, "check"])
        return check.status == 0
    }
}
