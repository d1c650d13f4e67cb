internal import Glibc
internal import MillraceBase
internal import MillraceNet
internal import MillraceStreamCore
internal import SparkWire

/// The file in a local checkpoint directory. This is a stored format.
package struct CheckpointFile: StatusRecord, Equatable {
    package static let fileName = "millrace-checkpoint.json"

    var version = Checkpoint.formatVersion
    var name: String
    var query: String
    /// The id that Spark's API shows.
    var id: String
    /// The id of the cluster. It is set once the topics exist, so that their loss is noticed.
    var cluster: String?
    /// The id of the triggers topic.
    var topicID: String?
    /// The program's `kafka.bootstrap.servers`, if that has led to the cluster. Otherwise later
    /// runs also use the command's cluster.
    var servers: String?
    /// Set if the cluster is an `EmbeddedLog`.
    var isEmbedded: Bool?
}

/// What a `checkpointLocation` identifies: the topics of one query.
struct CheckpointLocation {
    /// The location for messages, without a password.
    let name: String
    let file: CheckpointFile
    /// Nil for a remote URL and in a job, where nothing is written.
    private let directory: String?
    /// Set for a remote URL, except in a job.
    private(set) var home: CheckpointHome?
    /// Set for a numbered checkpoint of a job.
    var owner: QueryOwner?
    /// Whether the topics are, or will be, in an `EmbeddedLog`.
    var isEmbedded = false

    var id: String { file.id }
    var isOnlyName: Bool { directory == nil }
    /// Whether it is a directory whose query has never started.
    var isNewDirectory: Bool { directory != nil && file.cluster == nil }
    var topics: QueryTopics { QueryTopics(name: file.name, query: file.query) }

    /// A location that is only a name, so that every machine finds the same topics.
    init(hashing text: String, prefix: String) {
        var url = text[...]
        while url.last == "/" { url.removeLast() }
        name = Self.displayName(String(url))
        directory = nil
        let digest = SHA256Digest.of(Array(url.utf8))
        let words = [digest.prefix(16), digest.suffix(16)].map { UInt64($0, radix: 16) ?? 0 }
        file = CheckpointFile(
            name: prefix, query: words[0].padded(16, radix: 16),
            id: Uuid(high: words[0], low: words[1]).standardText)
    }

    private init(name: String, file: CheckpointFile) {
        self.name = name
        self.file = file
        directory = name
        isEmbedded = file.isEmbedded == true
    }

    /// Reads the file of a local directory, or creates both.
    /// - Parameter program: Starts the topic names of a new checkpoint.
    init(_ text: String, name program: String) throws(SparkError) {
        let prefix = Self.topicPrefix(program)
        guard let path = try Self.localPath(text) else {
            self = Self(hashing: text, prefix: prefix)
            home = CheckpointHome(job: topics.job)
            return
        }
        if let existing = try Self.read(in: path) {
            Self.makePrivate(path)
            self = Self(name: path, file: existing)
            return
        }
        let new = CheckpointFile(
            name: prefix, query: Uuid.random().low.padded(16, radix: 16),
            id: Uuid.random().standardText)
        try Self.write(new, in: path, replaces: false)
        // Another process may have created the file first.
        self = Self(name: path, file: try Self.read(in: path) ?? new)
    }

    /// Records that the topics exist in a cluster.
    func bind(cluster: String, topicID: String?, servers: String? = nil) throws(SparkError) {
        guard let directory, file.cluster == nil else { return }
        var bound = file
        bound.cluster = cluster
        bound.topicID = topicID
        bound.servers = servers
        bound.isEmbedded = isEmbedded ? true : nil
        try Self.write(bound, in: directory, replaces: true)
    }

    var howToStartOver: String {
        guard let directory else {
            return "use a new checkpointLocation, or stop the program and run "
                + "`millrace job delete \(topics.job)`"
        }

        // Spark's own files are the way back to it.
        let hasSparkFiles = access("\(directory)/offsets", F_OK) == 0
        return "use a new checkpointLocation" + (hasSparkFiles ? "" : ", or delete \(name)")
    }

    /// A path or a URL without its password.
    static func displayName(_ text: String) -> String {
        text.replacing(/\/\/[^\/]*@/, with: "//", maxReplacements: 1)
    }

    static func topicPrefix(_ program: String) -> String {
        let name = program.drop { ".-_".contains($0) }.prefix(200).map {
            $0.fitsTopicName ? $0 : "-"
        }
        return name.isEmpty ? "spark" : String(name)
    }

    /// The path of a location without a scheme or with `file:`; nil for other URLs.
    static func localPath(_ text: String) throws(SparkError) -> String? {
        var path = text[...]
        if let url = text.wholeMatch(of: /([A-Za-z][A-Za-z0-9+.\-]+):(\/.*)/) {
            guard url.1.lowercased() == "file" else { return nil }
            path = url.2.hasPrefix("//") ? url.2.dropFirst(2).trimmingPrefix("localhost") : url.2
        } else if text.hasPrefix("file:") {
            path = text.dropFirst(5)
        }
        guard !path.isEmpty, !path.utf8.contains(0) else {
            throw SparkError(.illegalArgument, "checkpointLocation '\(text)' is not a valid path")
        }
        return String(path)
    }

    private static func read(in directory: String) throws(SparkError) -> CheckpointFile? {
        let path = "\(directory)/\(CheckpointFile.fileName)"
        guard let bytes = SystemFiles.read(path, limit: 1 << 20, waits: false) else {
            guard errno == ENOENT else { throw failure("read", path) }
            return nil
        }
        try Checkpoint.checkVersion(of: bytes, in: path)
        guard let file = try? CheckpointFile.read(bytes), file.name.allSatisfy(\.fitsTopicName),
            QueryTopics(owning: "\(file.name).\(file.query).state") != nil,
            file.id.wholeMatch(of: /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/) != nil
        else {
            throw SparkError(
                .runtime,
                "the checkpoint file \(path) is damaged; restore it, or delete it to start over")
        }
        return file
    }

    /// Writes the file durably. Readers see either all of it or none.
    static func write(
        _ file: some StatusRecord, in directory: String, replaces: Bool
    ) throws(SparkError) {
        for end in directory.indices.dropFirst() where directory[end] == "/" {
            _ = create(String(directory[..<end]), mode: 0o777)
        }
        guard create(directory, mode: 0o700) else { throw failure("create", directory) }

        let path = "\(directory)/\(CheckpointFile.fileName)"
        let draft = "\(path).\(Uuid.random().low.padded(16, radix: 16))"
        let bytes = (try? file.json) ?? []
        let descriptor = open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw failure("write", path) }
        defer { _ = (close(descriptor), unlink(draft)) }
        guard Glibc.write(descriptor, bytes + [10], bytes.count + 1) > bytes.count,
            fsync(descriptor) == 0
        else { throw failure("write", path) }
        // Some file systems have no hard links.
        guard !replaces && (link(draft, path) == 0 || errno == EEXIST) || rename(draft, path) == 0
        else { throw failure("write", path) }
        SystemFiles.sync(directory: directory)
    }

    /// Closes an existing checkpoint to other users. A directory with other contents, such as a
    /// program's output, keeps its mode.
    private static func makePrivate(_ directory: String) {
        var status = stat()
        let file = "\(directory)/\(CheckpointFile.fileName)"
        guard lstat(file, &status) == 0, status.st_uid == geteuid(), status.st_mode & 0o077 != 0,
            chmod(file, 0o600) == 0, let names = SystemFiles.names(in: directory),
            names.allSatisfy({ $0.contains("millrace-") })
        else { return }
        chmod(directory, 0o700)
    }

    /// Creates a directory that survives a power cut, unless it exists.
    private static func create(_ directory: String, mode: mode_t) -> Bool {
        guard mkdir(directory, mode) == 0 else { return errno == EEXIST }
        SystemFiles.sync(directory: "\(directory)/..")
        return true
    }

    private static func failure(_ action: String, _ path: String) -> SparkError {
        let cause = errorText(errno)
        return SparkError(
            .runtime,
            "cannot \(action) \(path): \(cause); set checkpointLocation to a writable directory")
    }
}
