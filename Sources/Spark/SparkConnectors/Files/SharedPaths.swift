internal import MillraceBase
internal import SparkWire

/// The local directories that all workers have mounted, with the same contents.
package struct SharedPaths: Hashable, Sendable {
    package static let key = "spark.millrace.sharedPaths"
    static let remedy = "mount that directory on all workers, or remove it from \(key)"

    private let directories: [FileAddress]

    /// - Parameter setting: Absolute paths between commas. Nil if one of them is not that.
    package init?(checking setting: String) {
        let paths = setting.split(separator: ",").map { String($0).trimmed }.filter { !$0.isEmpty }
        directories = paths.compactMap { $0.hasPrefix("/") ? try? FileAddress($0) : nil }
        guard directories.count == paths.count else { return nil }
    }

    init(_ setting: String?) {
        directories = setting.flatMap(Self.init(checking:))?.directories ?? []
    }

    /// Whether every worker finds the same files there.
    func contains(_ address: FileAddress) -> Bool {
        address.bucket != nil || directories.contains { $0.contains(address) }
    }

    func contains(path: String) -> Bool { (try? FileAddress(path)).map(contains) ?? false }

    /// The error for a file that a worker has written, but not to the driver's directory.
    static func notShared(_ directory: FileAddress) -> SparkError {
        SparkError(
            .runtime,
            "the driver cannot find a file that another worker has written to \(directory); "
                + remedy)
    }
}
