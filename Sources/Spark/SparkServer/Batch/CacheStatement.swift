internal import SQLLanguage
internal import SparkPlans
internal import SparkWire

/// Runs `CACHE TABLE`.
struct CacheStatement {
    private static let levels: [String: [Proto.StorageLevel]] = [
        "NONE": [], "DISK_ONLY": [.useDisk], "MEMORY_ONLY": [.useMemory, .deserialized],
        "MEMORY_ONLY_SER": [.useMemory], "MEMORY_AND_DISK": [.useMemory, .useDisk, .deserialized],
        "MEMORY_AND_DISK_SER": [.useMemory, .useDisk],
        "OFF_HEAP": [.useMemory, .useDisk, .useOffHeap],
    ]

    private let isLazy: Bool
    /// The encoded StorageLevel; nil for NONE.
    private let level: [UInt8]?

    /// - Parameter storageLevel: A name such as `DISK_ONLY_2`, whose number counts the replicas.
    init(isLazy: Bool, storageLevel: String?) throws(SparkError) {
        let name = storageLevel?.uppercased() ?? "MEMORY_AND_DISK"
        let replicas = name.hasSuffix("_2") ? 2 : name.hasSuffix("_3") ? 3 : 1
        guard let flags = Self.levels[String(name.dropLast(replicas == 1 ? 0 : 2))] else {
            throw SparkError(
                .illegalArgument,
                "Invalid StorageLevel: \(name); use one of "
                    + Self.levels.keys.sorted().joined(separator: ", "))
        }

        var message = MessageWriter<Proto.StorageLevel>()
        for flag in flags { message.add(flag, bool: true) }
        message.add(.replication, int: replicas)
        self.isLazy = isLazy
        level = flags.isEmpty ? nil : message.bytes
    }

    func run(on table: DataFrame, in session: Session) throws(SparkError) {
        guard let level else { return }
        try session.persist(table, level: level[...])
        // This computes the rows of every persisted part.
        if !isLazy { _ = try session.executable(table) }
    }
}
