public import MillraceBase

/// Where the parts of one record lie. Valid as long as the batch that they lie in.
public struct RawRecord {
    /// Nil: the record has no key.
    @usableFromInline package var key: UnsafePointer<UInt8>?
    /// Nil: the record has no value.
    @usableFromInline package var value: UnsafePointer<UInt8>?
    @usableFromInline package var keyCount: Int32
    @usableFromInline package var valueCount: Int32
    @usableFromInline package var time: Int64

    @inlinable
    package init(
        key: UnsafeBufferPointer<UInt8>?, value: UnsafeBufferPointer<UInt8>?, time: Int64
    ) {
        // An empty buffer may have no address, and is not null.
        self.key = key.map { $0.baseAddress ?? emptyBytes }
        self.value = value.map { $0.baseAddress ?? emptyBytes }
        keyCount = Int32(truncatingIfNeeded: key?.count ?? 0)
        valueCount = Int32(truncatingIfNeeded: value?.count ?? 0)
        self.time = time
    }

    @inlinable package var keyBytes: UnsafeBufferPointer<UInt8>? {
        key.map { UnsafeBufferPointer(start: $0, count: Int(keyCount)) }
    }
    @inlinable package var valueBytes: UnsafeBufferPointer<UInt8>? {
        value.map { UnsafeBufferPointer(start: $0, count: Int(valueCount)) }
    }
}

/// The position and headers of a source record. Valid as long as its batch.
@usableFromInline
package struct RecordDetails {
    @usableFromInline package var offset: Int64
    @usableFromInline package var partition: Int32
    /// The headers in Kafka's record format, without their count.
    package var headerBytes: UnsafeRawBufferPointer

    package init(offset: Int64, partition: Int32, headerBytes: UnsafeRawBufferPointer) {
        (self.offset, self.partition, self.headerBytes) = (offset, partition, headerBytes)
    }

    /// The details of an element that is not a source record.
    @usableFromInline package static var none: RecordDetails {
        RecordDetails(offset: -1, partition: -1, headerBytes: .init(start: nil, count: 0))
    }

    /// Copies the headers.
    @usableFromInline package var headers: [TopicHeader] {
        var headers: [TopicHeader] = []
        forEachHeader { name, value in
            let text = String(decoding: name, as: UTF8.self)
            headers.append(TopicHeader(text, value: value.map { Array($0) }))
        }
        return headers
    }

    /// Passes each name and value. Their lengths were checked when the batch was read.
    package func forEachHeader(_ body: (UnsafeRawBufferPointer, UnsafeRawBufferPointer?) -> Void) {
        var reader = ByteReader(headerBytes)
        while !reader.isAtEnd, let name = try? reader.readSlice(Int(reader.readVarint())),
            let length = try? reader.readVarint()
        {
            body(name, length < 0 ? nil : try? reader.readSlice(Int(length)))
        }
    }
}

/// An address for what has no bytes. It is never read.
@usableFromInline package nonisolated(unsafe) let emptyBytes: UnsafePointer<UInt8> = {
    let byte = UnsafeMutablePointer<UInt8>.allocate(capacity: 1)
    byte.initialize(to: 0)
    return UnsafePointer(byte)
}()

/// An address for a run without records. It is never read.
private nonisolated(unsafe) let noRecords = UnsafePointer(
    UnsafeMutablePointer<RawRecord>.allocate(capacity: 1))

/// A run of records of one partition, in their order.
public struct Records: ~Copyable {
    @usableFromInline package let start: UnsafePointer<RawRecord>
    @usableFromInline package let count: Int
    /// Where the task notes which record it is at: a refusal names it.
    @usableFromInline package let cursor: UnsafeMutablePointer<UnsafePointer<RawRecord>?>
    /// One for each record, if they come from a topic.
    @usableFromInline package let details: UnsafePointer<RecordDetails>?

    package init(
        _ records: UnsafeBufferPointer<RawRecord>,
        cursor: UnsafeMutablePointer<UnsafePointer<RawRecord>?>,
        details: UnsafePointer<RecordDetails>? = nil
    ) {
        self.details = details
        start = records.baseAddress ?? noRecords
        count = records.count
        self.cursor = cursor
    }

    /// Calls `body` with each value. Records without one, which delete a key, are no elements.
    @inlinable @inline(__always)
    package func forEach(_ body: (UnsafeBufferPointer<UInt8>, Timestamp) -> Void) {
        var at = start
        let end = start + count
        while at < end {
            if let value = at.pointee.value {
                cursor.pointee = at
                let bytes = UnsafeBufferPointer(start: value, count: Int(at.pointee.valueCount))
                body(bytes, Timestamp(at.pointee.time))
            }
            at += 1
        }
    }

    /// Calls `body` with each record, its position and its headers.
    @inlinable @inline(__always)
    package func forEachWithDetails(_ body: (RawRecord, RecordDetails) -> Void) {
        for index in 0..<count {
            cursor.pointee = start + index
            body(start[index], details?[index] ?? .none)
        }
    }

    /// Calls `body` with each record that has a key and a value, and prefetches the entries of the
    /// following keys in `table`.
    @inlinable @inline(__always)
    package func forEachValue<Value>(
        prefetching table: KeyedTable<Value>, _ body: (KeyBytes, Bytes) -> Void
    ) {
        let (start, cursor, hasher) = (start, cursor, KeyHasher())
        let keys = UnsafeMutableBufferPointer<KeyBytes>.allocate(capacity: count)
        defer { keys.deallocate() }
        for index in 0..<count {
            let key = hasher.key(start[index].key ?? emptyBytes, Int(start[index].keyCount))
            keys.initializeElement(at: index, to: key)
        }
        table.withPrefetching(UnsafeBufferPointer(keys)) { index in
            cursor.pointee = start + index
            guard start[index].key != nil, let value = start[index].valueBytes else { return }
            body(keys[index], value)
        }
    }

    /// Calls `body` with each record as it is.
    @inlinable @inline(__always)
    package func forEachRecord(_ body: (borrowing RawRecord) -> Void) {
        var at = start
        let end = start + count
        while at < end {
            cursor.pointee = at
            body(at.pointee)
            at += 1
        }
    }
}
