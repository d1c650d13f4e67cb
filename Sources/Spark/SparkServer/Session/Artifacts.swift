internal import CMillraceCodecs
internal import Glibc
internal import MillraceBase
internal import SparkPlans
internal import SparkWire
internal import Synchronization

/// The files that a client has uploaded: Python modules and the data of large local relations.
/// They are in a private temporary directory, which is created at the first upload.
final class Artifacts: Sendable {
    private static let fileBytesMax = 1 << 30
    /// Above this total, the least recently used data of local relations is deleted. The client
    /// does not report when it has finished with them.
    private static let cacheBytesMax = 4 << 30

    private struct State {
        var directory: String?
        /// The least recently used file is first.
        var files: [(name: String, bytes: Int)] = []
    }

    private struct Upload {
        var name: String
        var content: [UInt8] = []
        var chunksLeft: Int64
        var isIntact = true
    }

    private let state = Mutex(State())

    /// The entries to add to Python's `sys.path`.
    var pythonPaths: [String] {
        state.withLock { state in
            let names = state.files.map(\.name).filter { $0.hasPrefix("pyfiles/") }
            guard let directory = state.directory, !names.isEmpty else { return [] }
            return (["pyfiles"] + names.filter { !$0.hasSuffix(".py") }).map {
                "\(directory)/\($0)"
            }
        }
    }

    /// The Python modules by name, for an executor.
    func modules() throws(SparkError) -> [String: [UInt8]] {
        var all: [String: [UInt8]] = [:]
        for (name, _) in state.withLock({ $0.files }) where name.hasPrefix("pyfiles/") {
            all[name] = try content(of: name)
        }
        return all
    }

    /// Stores the driver's `modules`. Python may be reading those that have not changed.
    func add(modules: [String: ArraySlice<UInt8>]) throws(SparkError) {
        for (name, bytes) in modules {
            let name = try Self.checked(name)
            if use(name) != nil, try content(of: name).elementsEqual(bytes) { continue }
            try store(Array(bytes), as: name)
        }
    }

    // MARK: Calls

    /// Stores the artifacts of an AddArtifacts call, and returns the fields of its response.
    func add(
        _ first: ProtoMessage<Proto.AddArtifactsRequest>, followedBy next: () -> [UInt8]?
    ) throws(SparkError) -> MessageWriter<Proto.AddArtifactsResponse> {
        typealias Request = Proto.AddArtifactsRequest
        let incomplete = SparkError(
            .illegalArgument, "an artifact's upload is incomplete; repeat it")
        var response = MessageWriter<Proto.AddArtifactsResponse>()
        var open: Upload?
        func append(
            _ chunk: ProtoMessage<Request.ArtifactChunk>, starting upload: Upload? = nil
        ) throws(SparkError) {
            guard (upload == nil) != (open == nil), var upload = upload ?? open.take() else {
                throw incomplete
            }
            let data = Array(chunk.bytes(.data) ?? [])
            guard upload.content.count + data.count <= Self.fileBytesMax else {
                throw SparkError(.illegalArgument, "\(upload.name) exceeds the limit of 1 GiB")
            }
            if Int64(crc32(0, data, UInt32(data.count))) != chunk.int(.crc) ?? 0 {
                upload.isIntact = false
            }
            upload.content += data
            guard upload.chunksLeft <= 1 else {
                upload.chunksLeft -= 1
                return open = upload
            }
            if upload.isIntact { try store(upload.content, as: upload.name) }
            response.add(.artifacts, as: Proto.AddArtifactsResponse.ArtifactSummary.self) {
                $0.add(.name, string: upload.name)
                $0.add(.isCrcSuccessful, bool: upload.isIntact)
            }
        }
        var request = first
        while true {
            let batch = try request.child(.batch, as: Request.Batch.self)
            for artifact in try batch.messages(.artifacts, as: Request.SingleChunkArtifact.self) {
                let upload = Upload(name: try Self.checked(artifact.string(.name)), chunksLeft: 1)
                try append(try artifact.child(.data), starting: upload)
            }
            if let start = try request.message(.beginChunk, as: Request.BeginChunkedArtifact.self) {
                let name = try Self.checked(start.string(.name))
                try append(
                    try start.child(.initialChunk),
                    starting: Upload(name: name, chunksLeft: start.int(.numChunks) ?? 1))
            }
            if let chunk = try request.message(.chunk, as: Request.ArtifactChunk.self) {
                try append(chunk)
            }
            guard let bytes = next() else { break }
            request = try ProtoMessage(bytes[...])
        }
        guard open == nil else { throw incomplete }
        return response
    }

    func statuses(of names: [String]) -> MessageWriter<Proto.ArtifactStatusesResponse> {
        MessageWriter { response in
            for name in names {
                response.add(.statuses, as: ProtoMapEntry.self) {
                    $0.add(.key, string: name)
                    $0.add(.value, as: Proto.ArtifactStatusesResponse.ArtifactStatus.self) {
                        $0.add(.exists, bool: use(name) != nil)
                    }
                }
            }
        }
    }

    private static func checked(_ name: String?) throws(SparkError) -> String {
        let parts = (name ?? "").utf8.split(
            separator: UInt8(ascii: "/"), omittingEmptySubsequences: false
        )
        .map { String(decoding: $0, as: UTF8.self) }
        guard let name, parts.count == 2, !name.utf8.contains(0),
            !parts.contains(where: ["", ".", ".."].contains)
        else {
            throw SparkError(
                .illegalArgument,
                "'\(name?.prefix(200) ?? "")' is not a valid artifact name; it must be KIND/FILE "
                    + "and stay inside the session's directory")
        }
        guard ["cache", "pyfiles", "files"].contains(parts[0]) else {
            throw .unsupported(
                "the artifact \(name.prefix(200))",
                instead: "add Python modules with pyfile=True, and open other files by their path")
        }
        return name
    }

    // MARK: Files

    /// Marks a file as recently used, and returns its path and size.
    private func use(_ name: String) -> (path: String, bytes: Int)? {
        state.withLock { state in
            guard let index = state.files.lastIndex(where: { $0.name == name }),
                let directory = state.directory
            else { return nil }
            let file = state.files.remove(at: index)
            state.files.append(file)
            return ("\(directory)/\(name)", file.bytes)
        }
    }

    private static func failure(_ action: String) -> SparkError {
        SparkError(.runtime, "cannot \(action): \(errorText(errno)); check TMPDIR")
    }

    private func store(_ content: [UInt8], as name: String) throws(SparkError) {
        try state.withLock { state throws(SparkError) in
            // The name of cached data is its hash, and another request may be reading the file.
            if name.hasPrefix("cache/"), state.files.contains(where: { $0.name == name }) { return }
            let directory =
                if let path = state.directory { path } else { try Self.createDirectory() }
            state.directory = directory
            state.files.removeAll { $0.name == name }
            mkdir("\(directory)/\(name.prefix { $0 != "/" })", 0o700)
            guard SystemFiles.create("\(directory)/\(name)", with: content, replaces: true) else {
                throw Self.failure("write \(directory)/\(name)")
            }
            state.files.append((name, content.count))
            while state.files.reduce(0, { $0 + $1.bytes }) > Self.cacheBytesMax,
                let index = state.files.firstIndex(where: { $0.name.hasPrefix("cache/") })
            {
                unlink("\(directory)/\(state.files.remove(at: index).name)")
            }
        }
    }

    private static func createDirectory() throws(SparkError) -> String {
        let parent = environmentVariable("TMPDIR") ?? "/tmp"
        guard let path = SystemFiles.createTemporaryDirectory(prefix: "\(parent)/millrace-spark-")
        else { throw failure("create a directory in \(parent)") }
        return path
    }

    func cachedData(hash: String) throws(SparkError) -> [UInt8] { try content(of: "cache/\(hash)") }

    private func content(of name: String) throws(SparkError) -> [UInt8] {
        guard let (path, size) = use(name) else {
            throw SparkError(
                .analysis,
                "the session no longer has this DataFrame's data, because it keeps only the 4 GiB "
                    + "that were used last; call createDataFrame again")
        }
        guard let content = SystemFiles.read(path), content.count == size else {
            throw Self.failure("read \(path)")
        }
        return content
    }

    func copy(from source: Artifacts) throws(SparkError) {
        for (name, _) in source.state.withLock({ $0.files }) {
            try store(try source.content(of: name), as: name)
        }
    }

    func removeAll() {
        state.withLock { state in
            if let directory = state.directory { SystemFiles.remove(directory) }
            state = State()
        }
    }
}
