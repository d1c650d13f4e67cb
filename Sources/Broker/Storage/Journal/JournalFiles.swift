/// The files of a directory's journal.
///
/// They are plain files, because Kafka refuses a subdirectory that is not a partition.
struct JournalFiles: Sendable {
    /// Proves that no other program has used the directory since the journal was written. Kafka and
    /// earlier releases remove such a name when they load the metadata log.
    static let proofName = "millrace-journal.deleted"
    private static let prefix = "millrace-journal-"

    let directory: String
    let fileSystem: any FileSystem

    private var proofFolder: String { directory + "/" + LogDirectory.metadataFolder }
    private var proofPath: String { proofFolder + "/" + Self.proofName }

    func path(salt: UInt64) -> String { "\(directory)/\(Self.prefix)\(String(salt, radix: 16))" }

    /// The salt of each file, which is part of its name.
    func salts() throws(FileFault) -> [UInt64] {
        try fileSystem.list(directory).filter { $0.name.hasPrefix(Self.prefix) }
            .compactMap { UInt64($0.name.dropFirst(Self.prefix.count), radix: 16) }
    }

    /// Whether the logs may have changed without the journal. An operator who discards the
    /// metadata log removes the proof too, but any other program leaves a segment there.
    func isOutdated() throws(FileFault) -> Bool {
        guard try fileSystem.attributes(proofPath) == nil,
            try fileSystem.attributes(proofFolder) != nil
        else { return false }
        return try fileSystem.list(proofFolder).contains { $0.name.hasSuffix(".log") }
    }

    func writeProof() throws(FileFault) {
        try fileSystem.createDirectory(proofFolder)
        _ = try fileSystem.open(proofPath, .readWrite)
        try fileSystem.syncDirectory(proofFolder)
    }

    func remove(salts: [UInt64]) throws(FileFault) {
        for salt in salts { try fileSystem.removeIfPresent(path(salt: salt)) }
    }

    /// Durably removes the journal.
    func removeAll() throws(FileFault) {
        let salts = try salts()
        guard !salts.isEmpty else { return }
        try remove(salts: salts)
        try fileSystem.removeIfPresent(proofPath)
        try fileSystem.syncDirectory(directory)
    }
}
