import TestSupport
import Testing

/// The tar archive, the Debian package, and the packages that `make deps` installs.
struct PackageTests {
    @Test func theTarArchiveReplacesNoSystemSymlinkOrSettings() async throws {
        try await Story.run("tar_archive.py")
    }

    @Test(
        .enabled("requires root and permission to create namespaces") {
            try await Lab.isPermitted.value
        })
    func removalStopsTheNodeAndDependenciesLeaveNoService() async throws {
        try await Story.run("hosts_packages.py", inOwnNetwork: true, timeout: .seconds(300))
    }
}
