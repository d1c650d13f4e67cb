internal import Glibc
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceNet
internal import MillraceRecords

/// A program as it was read from a file, to be submitted.
package struct Executable: Sendable {
    /// Records have to stay below `message.max.bytes`, 1 MiB by default.
    static let pieceBytes = 900_000

    package let bytes: [UInt8]
    /// SHA-256, in hexadecimal.
    package let hash: String
    /// Whether the bytes are a bundle and not an executable.
    package let isBundle: Bool
    /// Whether the bundle has a PySpark program.
    package private(set) var isProgram = false
    /// Whether the bundle has `--files`, `--archives` or `--requirements`.
    package private(set) var hasDependencies = false

    /// Wraps the output of `millrace-sql job-bundle` or `spark-bundle`.
    package init(bundle: [UInt8], isProgram: Bool = false, hasDependencies: Bool = false) {
        (bytes, hash, isBundle) = (bundle, SHA256Digest.of(bundle), true)
        (self.isProgram, self.hasDependencies) = (isProgram, hasDependencies)
    }

    /// Reads a file.
    package init(path: String) throws(PoolError) {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw PoolError("\(path): \(errorText(errno))") }
        defer { close(descriptor) }
        var status = stat()
        guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
            throw PoolError("\(path) is not a regular file")
        }
        guard status.st_mode & 0o111 != 0 else {
            throw PoolError(
                "\(path) is not executable: give the job's compiled binary or a .sql file")
        }
        let size = Int(status.st_size)
        guard (1...JobRecord.sizeMax).contains(size) else {
            throw PoolError(
                "\(path) is \(size) bytes; a job executable must be 1 to \(JobRecord.sizeMax) "
                    + "bytes")
        }
        bytes = SystemFiles.read(from: descriptor, limit: size) ?? []
        guard bytes.count == size else {
            throw PoolError("cannot read all of \(path): check that it is not being modified")
        }
        (hash, isBundle) = (SHA256Digest.of(bytes), false)
    }

    /// Writes it to its topic, in pieces.
    /// - Returns: where the first one lies.
    func send(to client: ClientSettings, for job: String) async throws(ClientError) -> Offset {
        var settings = ProducerSettings()
        settings.codec = .zstd
        settings.linger = .zero
        let producer = try await Producer.open(client, settings)
        let records = stride(from: 0, to: bytes.count, by: Self.pieceBytes).map { offset in
            ProducerRecord(
                topic: PoolTopics.executables, partition: 0,
                key: PieceKey(hash, offset, job: job).bytes,
                value: Array(bytes[offset..<min(offset + Self.pieceBytes, bytes.count)]))
        }
        let written = try await producer.send(records)
        if let error = await producer.close().firstError { throw error }
        guard let first = written.first else { return .zero }
        return try first.get().offset
    }

    /// Whether all its pieces are still in their topic.
    /// - Parameter first: where the first one was written.
    func isWhole(
        in client: ClientSettings, for job: String, from first: Offset
    ) async throws(ClientError) -> Bool {
        // A broker that had the piece already does not say where.
        let start = StartPosition.offset(max(first, .zero))
        let reading = try await TopicReading(PoolTopics.executables, client, from: start)
        var pieces: [Int: Int] = [:]
        try await reading.closing { reading async throws(ClientError) in
            try await reading.readAll(patience: client.requestTimeout) { piece in
                guard let key = PieceKey(piece.key), key.hash == hash, key.job == job else {
                    return
                }
                pieces[key.position] = piece.value?.count
            }
        }
        return pieces.values.reduce(0, +) == bytes.count
    }
}

/// The executables that a worker keeps, each under its hash.
struct ExecutableFolder: Sendable {
    /// Absolute; jobs may pass through it.
    let path: String

    func file(_ hash: String) -> String { "\(path)/\(hash)" }

    /// Whether an executable is here, complete and unchanged.
    func contains(_ hash: String) -> Bool { Self.hash(of: file(hash)) == hash }

    /// Downloads an executable and verifies its hash.
    /// - Returns: the cause of a failure.
    func fetch(
        _ record: JobRecord, _ client: ClientSettings, index: inout PieceIndex
    ) async -> PoolError? {
        if index.next != nil {
            guard await download(record, client, &index) != nil else { return nil }
            // The topic may have been recreated or truncated since it was indexed.
            index = PieceIndex()
        }
        return await download(record, client, &index)
    }

    private func download(
        _ record: JobRecord, _ client: ClientSettings, _ index: inout PieceIndex
    ) async -> PoolError? {
        let file = file(record.executable)
        let partial = "\(file).part"
        unlink(partial)
        let descriptor = open(partial, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o700)
        guard descriptor >= 0 else { return PoolError("\(partial): \(errorText(errno))") }
        var problem: PoolError?
        do throws(ClientError) {
            problem = try await Self.copy(record, to: descriptor, client, &index)
        } catch { problem = PoolError("cannot download the job executable: \(error)") }
        if problem == nil, fchmod(descriptor, 0o555) != 0 {
            problem = PoolError("\(partial): \(errorText(errno))")
        }
        if close(descriptor) != 0, problem == nil {
            problem = PoolError("\(partial): \(errorText(errno))")
        }
        if problem == nil, Self.hash(of: partial) != record.executable {
            problem = PoolError(
                "the job executable does not match its submitted SHA-256: submit the job again")
        }
        if problem == nil, rename(partial, file) != 0 {
            problem = PoolError("\(file): \(errorText(errno))")
        }
        if problem != nil { unlink(partial) }
        return problem
    }

    /// Copies the pieces that the index knows, and then those in the rest of the topic.
    private static func copy(
        _ record: JobRecord, to descriptor: Int32, _ client: ClientSettings,
        _ index: inout PieceIndex
    ) async throws(ClientError) -> PoolError? {
        var pieces: [Int: Int] = [:]
        var problem: PoolError?
        func copy(_ piece: ConsumerRecord) {
            guard let key = PieceKey(piece.key), key.belongs(to: record),
                (0..<record.size).contains(key.position)
            else { return }
            let offset = key.position
            pieces[offset] = nil
            guard let bytes = piece.value, offset + bytes.count <= record.size else { return }
            pieces[offset] = bytes.count
            if !write(bytes, at: offset, to: descriptor) {
                problem = PoolError("cannot write the job executable: \(errorText(errno))")
            }
        }
        if let known = index.range(of: record.executable) {
            try await readPieces(from: known.lowerBound, through: known.upperBound, client, copy)
        }
        try await readPieces(from: index.next, through: nil, client) { piece in
            index.add(key: piece.key, at: piece.offset, isTombstone: piece.value == nil)
            copy(piece)
        }
        guard problem == nil, pieces.values.reduce(0, +) != record.size else { return problem }
        return PoolError("the job executable is missing from the cluster: submit the job again")
    }

    /// Reads a range of the executables topic. Nil stands for its start or its end.
    private static func readPieces(
        from first: Offset?, through last: Offset?, _ client: ClientSettings,
        _ body: (ConsumerRecord) -> Void
    ) async throws(ClientError) {
        let start = first.map(StartPosition.offset) ?? .earliest
        let reading = try await TopicReading(PoolTopics.executables, client, from: start)
        try await reading.closing { reading async throws(ClientError) in
            while true {
                let records = try await reading.nextUntilEnd(timeout: client.requestTimeout)
                for record in records where record.offset <= last ?? record.offset { body(record) }
                guard let newest = records.last?.offset else { break }
                if let last, newest >= last { break }
            }
        }
    }

    private static func write(_ bytes: [UInt8], at offset: Int, to descriptor: Int32) -> Bool {
        var done = 0
        while done < bytes.count {
            let count = bytes.withUnsafeBytes {
                pwrite(
                    descriptor, $0.baseAddress.map { $0 + done }, bytes.count - done, offset + done)
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return false }
            done += count
        }
        return true
    }

    /// - Returns: nil if the file cannot be read.
    private static func hash(of path: String) -> String? {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        let digest = SHA256Digest()
        var bytes = [UInt8](repeating: 0, count: 1 << 18)
        while true {
            let count = read(descriptor, &bytes, bytes.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { return nil }
            if count == 0 { return digest.finish() }
            bytes.withUnsafeBytes { digest.add(UnsafeRawBufferPointer(rebasing: $0[..<count])) }
        }
    }

    /// Removes what is none of these, nor on its way to become one.
    func keep(only hashes: Set<String>) {
        for name in SystemFiles.names(in: path) ?? [] {
            let hash = name.prefix { $0 != "." }
            if !hash.isEmpty, !hashes.contains(String(hash)) { unlink(file(name)) }
        }
    }
}
