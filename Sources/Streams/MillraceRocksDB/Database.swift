internal import CMillraceRocksDB
internal import Glibc
internal import MillraceBase
internal import MillraceStreams

/// An error text that RocksDB has allocated.
typealias RocksDBMessage = UnsafeMutablePointer<CChar>

/// An open RocksDB database without a write-ahead log. Releasing it flushes and closes it.
final class Database {
    let path: String
    let options: OpaquePointer?
    private let handle: OpaquePointer
    private let budget: MemoryBudget
    /// The current target size of the level that receives new files.
    private var baseLevelBytes: Int
    private var writtenSinceIngestion = 0
    private let readOptions = rocksdb_readoptions_create()
    private let writeOptions = rocksdb_writeoptions_create()
    /// Forward cursors that no scan is using. They are reused until the next write, because
    /// creating one costs more than a scan that finds nothing.
    private var idleInGroup: [RangeCursor] = []
    private var idleForward: [RangeCursor] = []

    init(
        _ path: String, _ budget: MemoryBudget, _ blockCache: OpaquePointer?, create: Bool
    ) throws(StateCopyError) {
        let options = Self.options(budget, blockCache)
        rocksdb_options_set_create_if_missing(options, create ? 1 : 0)
        rocksdb_writeoptions_disable_WAL(writeOptions, 1)
        var error: RocksDBMessage?
        guard let handle = rocksdb_open(options, path, &error) else {
            rocksdb_options_destroy(options)
            rocksdb_readoptions_destroy(readOptions)
            rocksdb_writeoptions_destroy(writeOptions)
            throw Self.failure(error, at: path)
        }
        self.path = path
        self.options = options
        self.handle = handle
        self.budget = budget
        baseLevelBytes = budget.baseLevelBytes
    }

    deinit {
        dropCursors()
        rocksdb_close(handle)
        rocksdb_options_destroy(options)
        rocksdb_readoptions_destroy(readOptions)
        rocksdb_writeoptions_destroy(writeOptions)
    }

    /// `Benchmarks/state/rocksdb_updates.c` uses the same options.
    private static func options(
        _ budget: MemoryBudget, _ blockCache: OpaquePointer?
    ) -> OpaquePointer? {
        let table = rocksdb_block_based_options_create()
        defer { rocksdb_block_based_options_destroy(table) }
        rocksdb_block_based_options_set_block_cache(table, blockCache)
        rocksdb_block_based_options_set_filter_policy(table, rocksdb_filterpolicy_create_bloom(10))
        // Indexes and filters grow with the state, so they are charged to the cache. Partitioning
        // makes a miss cost one small block.
        rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1)
        rocksdb_block_based_options_set_index_type(
            table, Int32(rocksdb_block_based_table_index_type_two_level_index_search))
        rocksdb_block_based_options_set_partition_filters(table, 1)
        rocksdb_block_based_options_set_pin_top_level_index_and_filter(table, 1)

        let options = rocksdb_options_create()
        rocksdb_options_set_block_based_table_factory(options, table)
        rocksdb_options_set_prefix_extractor(options, KeyGroup.makeExtractor())
        rocksdb_options_set_compression(options, Int32(rocksdb_lz4_compression))
        rocksdb_options_set_write_buffer_size(options, budget.writeBuffer)
        rocksdb_options_set_max_write_buffer_number(options, 2)
        // Most reads miss the memtable; its filter saves the search.
        rocksdb_options_set_memtable_prefix_bloom_size_ratio(options, 0.02)
        rocksdb_options_set_memtable_whole_key_filtering(options, 1)
        rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1)
        let level = UInt64(budget.baseLevelBytes)
        rocksdb_options_set_max_bytes_for_level_base(options, level)
        rocksdb_options_set_target_file_size_base(options, min(level, 64 << 20))
        // Thread stacks count towards a worker's memory limit. The pools are process-wide.
        rocksdb_options_set_max_background_jobs(options, Int32(backgroundThreads))
        rocksdb_options_set_max_file_opening_threads(options, 1)
        rocksdb_options_set_max_manifest_file_size(options, 16 << 20)
        rocksdb_options_set_max_log_file_size(options, 1 << 20)
        rocksdb_options_set_keep_log_file_num(options, 2)
        return options
    }

    private static var backgroundThreads: Int {
        min(max(sysconf(Int32(_SC_NPROCESSORS_ONLN)), 2), 4)
    }

    private static func failure(
        _ error: RocksDBMessage?, at path: String
    ) -> StateCopyError {
        defer { rocksdb_free(error) }
        return .rocksDB(error.map { String(cString: $0) } ?? "no cause was given", at: path)
    }

    func check(_ error: RocksDBMessage?) throws(StateCopyError) {
        if error != nil { throw Self.failure(error, at: path) }
    }

    func get(_ key: Bytes, _ body: (Bytes) -> Void) throws(StateCopyError) -> Bool {
        var error: RocksDBMessage?
        guard let slice = rocksdb_get_pinned(handle, readOptions, key.chars, key.count, &error)
        else {
            try check(error)
            return false
        }
        defer { rocksdb_pinnableslice_destroy(slice) }
        var count = 0
        let value = rocksdb_pinnableslice_value(slice, &count)
        body(Bytes(chars: value, count: count))
        return true
    }

    /// Visits the keys in `from..<to` until `body` returns false. `body` may start other reads.
    func scan(
        from: Bytes, to: Bytes, reversed: Bool, _ body: (Bytes, Bytes) -> Bool
    ) throws(StateCopyError) {
        guard compareBytes(from, to) < 0 else { return }
        guard !reversed else {
            return try check(RangeCursor(.reversed, of: handle).scan(from: from, to: to, body))
        }
        let isInGroup = KeyGroup.covers(from: from, to: to)
        let cursor =
            (isInGroup ? idleInGroup.popLast() : idleForward.popLast())
            ?? RangeCursor(isInGroup ? .group : .forward, of: handle)
        try check(cursor.scan(from: from, to: to, body))
        if isInGroup { idleInGroup.append(cursor) } else { idleForward.append(cursor) }
    }

    private func dropCursors() {
        idleInGroup.removeAll()
        idleForward.removeAll()
    }

    /// The size of the current table files.
    var diskBytes: Int {
        var size: UInt64 = 0
        _ = rocksdb_property_int(handle, "rocksdb.live-sst-files-size", &size)
        return Int(clamping: size)
    }

    func write(_ batch: WriteBatch) throws(StateCopyError) {
        dropCursors()
        writtenSinceIngestion += batch.byteCount
        if writtenSinceIngestion > budget.writeBuffer { try fitBaseLevel(toFiles: 0) }
        var error: RocksDBMessage?
        rocksdb_write(handle, writeOptions, batch.handle, &error)
        try check(error)
    }

    /// Sizes the base level for new files of this total size; 0 stands for memtables. Large files
    /// would be rewritten in each small level, and small ones would each rewrite a large level.
    private func fitBaseLevel(toFiles bytes: Int) throws(StateCopyError) {
        let target = max(4 * bytes, budget.baseLevelBytes)
        // Each change writes an options file.
        guard target > 2 * baseLevelBytes || target < baseLevelBytes / 2 else { return }
        var error: RocksDBMessage?
        withCStrings(["max_bytes_for_level_base"]) { names in
            withCStrings(["\(target)"]) { rocksdb_set_options(handle, 1, names, $0, &error) }
        }
        try check(error)
        baseLevelBytes = target
    }

    /// Moves table files whose keys do not overlap into the database, atomically and durably.
    func ingest(_ files: [String], byteCount: Int) throws(StateCopyError) {
        dropCursors()
        writtenSinceIngestion = 0
        try fitBaseLevel(toFiles: byteCount)
        let options = rocksdb_ingestexternalfileoptions_create()
        defer { rocksdb_ingestexternalfileoptions_destroy(options) }
        rocksdb_ingestexternalfileoptions_set_move_files(options, 1)
        var error: RocksDBMessage?
        withCStrings(files) {
            rocksdb_ingest_external_file(handle, $0, files.count, options, &error)
        }
        try check(error)
    }

    /// Starts writing the memtable to disk.
    func startFlush() throws(StateCopyError) {
        try fitBaseLevel(toFiles: 0)
        try flush(waits: false)
    }

    func flush(waits: Bool) throws(StateCopyError) {
        dropCursors()
        let options = rocksdb_flushoptions_create()
        defer { rocksdb_flushoptions_destroy(options) }
        rocksdb_flushoptions_set_wait(options, waits ? 1 : 0)
        var error: RocksDBMessage?
        rocksdb_flush(handle, options, &error)
        try check(error)
    }
}

/// Changes that RocksDB applies atomically.
final class WriteBatch {
    fileprivate let handle = rocksdb_writebatch_create()

    deinit { rocksdb_writebatch_destroy(handle) }

    var byteCount: Int {
        var count = 0
        _ = rocksdb_writebatch_data(handle, &count)
        return count
    }

    /// A nil value deletes the key.
    func set(_ key: Bytes, _ value: Bytes?) {
        guard let value else { return rocksdb_writebatch_delete(handle, key.chars, key.count) }
        rocksdb_writebatch_put(handle, key.chars, key.count, value.chars, value.count)
    }
}

extension Bytes {
    init(chars: UnsafePointer<CChar>?, count: Int) {
        self.init(start: UnsafeRawPointer(chars)?.assumingMemoryBound(to: UInt8.self), count: count)
    }

    /// Never nil: RocksDB asserts that a slice has an address.
    var chars: UnsafePointer<CChar> {
        UnsafeRawPointer(baseAddress ?? emptyBytes).assumingMemoryBound(to: CChar.self)
    }
}
