internal import Glibc
internal import MillraceBase
internal import MillraceRecords

/// The entries of one commit, as they stand in a journal file.
///
/// The header has the file's salt, a CRC-32C of the rest, the length, the format's version, the
/// frame's number and `firstNeeded`. The salt is random, so a record cannot imitate a frame.
struct JournalFrame {
    static let version: UInt16 = 1
    private static let headerBytes = 34
    private static let checkedFrom = 12

    var version = Self.version
    /// Counts the commits of a directory.
    var number: UInt64
    /// The segments have the appends of all frames before this one.
    var firstNeeded: UInt64
    /// Where the entries are in the file.
    var body: Range<Int>

    /// Empties the buffer, and leaves room for the header.
    static func begin(in buffer: inout ByteWriter) {
        buffer.reset()
        buffer.writeBytes([UInt8](repeating: 0, count: headerBytes))
    }

    /// Fills in the header.
    static func finish(
        in buffer: inout ByteWriter, salt: UInt64, number: UInt64, firstNeeded: UInt64
    ) {
        buffer.overwriteInteger(salt, at: 0)
        buffer.overwriteInteger(UInt32(buffer.count), at: 12)
        buffer.overwriteInteger(version, at: 16)
        buffer.overwriteInteger(number, at: 18)
        buffer.overwriteInteger(firstNeeded, at: 26)
        let checksum = buffer.withBytes {
            crc32c(UnsafeRawBufferPointer(rebasing: $0[checkedFrom...]))
        }
        buffer.overwriteInteger(checksum, at: 8)
    }

    /// All intact frames of a file, also those after damage and those of its earlier uses.
    static func all(in file: UnsafeRawBufferPointer, salt: UInt64) -> [JournalFrame] {
        guard let base = file.baseAddress else { return [] }
        var frames: [JournalFrame] = []
        var position = 0
        while let found = memchr(base + position, Int32(salt >> 56), file.count - position) {
            position = UnsafeRawPointer(found) - base
            guard let frame = try? read(file, at: position, salt: salt) else {
                position += 1
                continue
            }
            frames.append(frame)
            position = frame.body.upperBound
        }
        return frames
    }

    private static func read(
        _ file: UnsafeRawBufferPointer, at start: Int, salt: UInt64
    ) throws(CodecError) -> JournalFrame? {
        var reader = ByteReader(file, range: start..<file.count)
        guard try reader.readUInt64() == salt else { return nil }
        let checksum = try reader.readUInt32()
        let end = start + Int(try reader.readUInt32())
        guard end >= start + headerBytes, end <= file.count,
            crc32c(UnsafeRawBufferPointer(rebasing: file[start + checkedFrom..<end])) == checksum
        else { return nil }
        return JournalFrame(
            version: try reader.readUInt16(), number: try reader.readUInt64(),
            firstNeeded: try reader.readUInt64(), body: start + headerBytes..<end)
    }
}
