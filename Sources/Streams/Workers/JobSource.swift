internal import MillraceBase
internal import MillraceClient
package import MillraceClientCore

/// The SQL script or the PySpark program in a job's bundle.
package struct JobSource: Sendable {
    /// Only this much of a bundle is searched.
    static let bundleBytesMax = 4 << 20
    private static let textBytesMax = 128 << 10
    /// By the kind of the bundle's entry.
    private static let flags = [
        "interpreter": "--python", "listedFile": "--py-files", "dataFile": "--files",
        "archive": "--archives",
    ]

    package let file: String
    package var text: String
    package let isTruncated: Bool
    /// The `--conf` settings of a program, and the flags that name its interpreter and files.
    package var settings: [String: String] = [:]

    /// Reads the entries that `JobBundle` of `millrace-sql` has written.
    init?(bundle: [UInt8], isProgram: Bool) {
        // The magic text and the tag of an integer. The format version follows in one byte.
        let header = Array("millrace sql bundle\n".utf8) + [2]
        guard bundle.starts(with: header) else { return nil }
        var rest = bundle.dropFirst(header.count + 1)
        func take(_ count: Int) -> ArraySlice<UInt8>? {
            guard count <= rest.count else { return nil }
            defer { rest = rest.dropFirst(count) }
            return rest.prefix(count)
        }
        func field() -> ArraySlice<UInt8>? {
            guard let tag = rest.popFirst(), tag >= 128 else { return nil }
            guard tag == 255 else { return take(Int(tag) - 128) }
            return take(4).flatMap { take($0.reversed().reduce(0) { $0 << 8 | Int($1) }) }
        }
        guard field() != nil, let name = field(), var content = field() else { return nil }
        while isProgram {
            guard let kind = field(), let path = field(), let value = field() else { return nil }
            content = value
            if kind.elementsEqual("file".utf8), path == name { break }

            let key = String(decoding: path, as: UTF8.self)
            if kind.elementsEqual("setting".utf8) {
                settings[key] = String(decoding: value, as: UTF8.self)
            } else if let flag = Self.flags[String(decoding: kind, as: UTF8.self)] {
                settings[flag] = settings[flag].map { "\($0),\(key)" } ?? key
            }
        }
        file = String(decoding: name, as: UTF8.self)
        text = String(decoding: content.prefix(Self.textBytesMax), as: UTF8.self)
        isTruncated = content.count > Self.textBytesMax
    }
}

extension JobPool {
    /// Returns nil if the bundle is gone, or if its program follows too many other files.
    package func source(of record: JobRecord) async throws(ClientError) -> JobSource? {
        // The time skips the executables of earlier jobs, unless the submitter's clock was ahead.
        for start in [StartPosition.time(Timestamp(max(record.submitted, 0))), .earliest] {
            guard let bundle = try await startOfBundle(record, from: start) else { continue }
            return JobSource(bundle: bundle, isProgram: record.isProgram)
        }
        return nil
    }

    private func startOfBundle(
        _ record: JobRecord, from start: StartPosition
    ) async throws(ClientError) -> [UInt8]? {
        let reading = try await TopicReading(PoolTopics.executables, client, from: start)
        defer { Task { await reading.close() } }
        let wanted = min(record.size, JobSource.bundleBytesMax)
        var bytes: [UInt8] = []
        while bytes.count < wanted {
            let pieces = try await reading.nextUntilEnd(timeout: client.requestTimeout)
            if pieces.isEmpty { return nil }
            for piece in pieces {
                guard let key = PieceKey(piece.key), key.belongs(to: record),
                    key.position == bytes.count
                else { continue }
                bytes += piece.value ?? []
            }
        }
        return bytes
    }
}
