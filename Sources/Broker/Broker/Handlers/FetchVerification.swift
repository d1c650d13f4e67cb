internal import MillraceBase
internal import MillraceRecords
internal import Storage

/// Implements `millrace.fetch.verify`: checks the CRC of each stored batch before it is sent.
enum FetchVerification {
    /// The first damaged batch of a slice.
    struct Damage {
        /// The size of the intact batches before it.
        var intactBytes: Int
        /// The offset that follows those batches.
        var offset: Offset
    }

    /// Reads the slice into memory and checks every complete batch. A batch that the size limit
    /// truncates is not checked: clients discard it and fetch it again.
    static func firstDamage(in slice: LogSlice) throws(StorageError) -> Damage? {
        let bytes: [UInt8]
        let available: Int
        do throws(FileFault) {
            bytes = try slice.bytes()
            available = Int(try slice.file.size() - slice.position)
        } catch {
            throw .file(error)
        }
        return bytes.withUnsafeBytes { buffer -> Damage? in
            var next = Damage(intactBytes: 0, offset: slice.baseOffset)
            while buffer.count - next.intactBytes >= RecordBatchHeader.size {
                let rest = UnsafeRawBufferPointer(rebasing: buffer[next.intactBytes...])
                do throws(RecordsError) {
                    let header = try RecordBatchHeader(
                        prefix: rest, available: available - next.intactBytes)
                    guard header.byteCount <= rest.count else { return nil }
                    try header.checkCRC(rest)
                    next.intactBytes += header.byteCount
                    next.offset = header.nextOffset
                } catch {
                    return next
                }
            }
            return nil
        }
    }
}
