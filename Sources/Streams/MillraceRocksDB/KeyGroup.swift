internal import CMillraceRocksDB
internal import MillraceStreams

/// The prefix that the Bloom filters hold in addition to each key, so that a scan of one user key's
/// entries skips the files without any.
///
/// A changelog key has a kind, the length of a name in 2 bytes, the name, a slice in 8 bytes, and
/// then the store's key. The prefix ends with what `StoreKey.append(key:)` would have written at
/// the start of the store's key. Any bytes can be read in this way, and all keys that start with a
/// prefix have that prefix, so the filters are valid for every store.
enum KeyGroup {
    /// Nil if the key is too short to have a prefix.
    static func prefix(of key: Bytes) -> Bytes? {
        guard key.count > 2 else { return nil }
        let start = 11 + (Int(key[1]) << 8 | Int(key[2]))
        guard key.count > start, key.count > start + Int(key[start]) else { return nil }
        return Bytes(start: key.baseAddress, count: start + 1 + Int(key[start]))
    }

    /// Whether all keys in `from..<to` have the prefix of `from`.
    static func covers(from: Bytes, to: Bytes) -> Bool {
        guard let prefix = prefix(of: from) else { return false }
        var isCovered = false
        withSuccessor(of: prefix) { isCovered = $0.map { compareBytes(to, $0) <= 0 } ?? true }
        return isCovered
    }

    /// The options that receive the result own it.
    static func makeExtractor() -> OpaquePointer? {
        rocksdb_slicetransform_create(
            nil, { _ in },
            { _, key, count, length in
                length?.pointee = KeyGroup.prefix(of: Bytes(chars: key, count: count))?.count ?? 0
                return UnsafeMutablePointer(mutating: key)
            },
            { _, key, count in KeyGroup.prefix(of: Bytes(chars: key, count: count)) == nil ? 0 : 1
            },
            { _, _, _ in 0 },
            { _ in
                // Each file records this name, and RocksDB looks up no prefix in a file with
                // another name or none. A new rule therefore needs a new name.
                let name: StaticString = "millrace.KeyGroup.1"
                return UnsafeRawPointer(name.utf8Start).assumingMemoryBound(to: CChar.self)
            })
    }
}
