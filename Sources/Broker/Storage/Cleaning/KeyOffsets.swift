internal import CMillrace
import Glibc
import MillraceBase

/// The last offset of each key in what is cleaned: a table of fixed size, 16 bytes a key.
///
/// Keys are told apart by a hash of 64 bits that is keyed anew in each process, so that nobody can
/// find two that share it, and by 24 bits of another, so that none do by chance.
///
/// The table is far larger than the processor's caches. Who has many keys at hand names all of them
/// first (`name(of:)`), so that their places are on the way before they are needed.
final class KeyOffsets {
    /// What the table knows a key by.
    struct Name {
        fileprivate var hash: UInt64
        fileprivate var check: UInt64
    }

    private struct Entry {
        var hash: UInt64
        /// How far the offset is behind the first, and one more, above the other hash's bits. Zero
        /// is a free place.
        var rest: UInt64
    }

    private static let hashBits: UInt64 = 24
    private static let hashMask: UInt64 = 1 << hashBits - 1
    /// So many offsets can be told apart.
    private static let span: Int64 = 1 << 40 - 1

    /// Without memory for so many keys nothing else works either.
    private static let sizeMin = 1 << 16

    private let table: UnsafeMutableBufferPointer<Entry>
    private let countMax: Int
    private let first: Offset
    private(set) var count = 0

    /// - Parameters:
    ///   - bytesMax: of the table.
    ///   - offsets: of all keys: no more memory is taken than so many need.
    init(bytesMax: Int, offsets: Range<Offset>) {
        first = offsets.lowerBound
        let keysMax = offsets.upperBound.rawValue - first.rawValue
        let entry = MemoryLayout<Entry>.stride
        let wanted = min(Int64(bytesMax / entry), keysMax + keysMax / 8 + 8)
        var size = max(16, Int(wanted))
        // Zeros that are not touched are no memory, but the system may refuse more than it has.
        // What does not fit is left for the next time.
        var found = calloc(size, entry)
        while found == nil, size > Self.sizeMin {
            size /= 2
            found = calloc(size, entry)
        }
        guard let memory = found else {
            preconditionFailure("the system gives memory for a small table of keys")
        }
        table = UnsafeMutableBufferPointer(
            start: memory.bindMemory(to: Entry.self, capacity: size), count: size)
        millrace_use_large_pages(memory, size * entry)
        // Searches in a fuller table take long.
        countMax = size - max(1, size / 10)
    }

    deinit { free(table.baseAddress) }

    /// Whether a key can be noted with an offset of the range.
    func hasRoom(for offset: Offset) -> Bool {
        count < countMax && offset.rawValue - first.rawValue < Self.span
    }

    /// Has the key's place come into the cache.
    func name(of key: UnsafeRawBufferPointer) -> Name {
        let name = Self.name(of: key)
        millrace_prefetch(table.baseAddress.map { $0 + first(of: name) })
        return name
    }

    private static func name(of key: UnsafeRawBufferPointer) -> Name {
        var hasher = Hasher()
        hasher.combine(bytes: key)
        var sum = UInt64(key.count)
        var position = 0
        while position < key.count {
            var word: UInt64 = 0
            if key.count - position >= 8 {
                word = key.loadUnaligned(fromByteOffset: position, as: UInt64.self)
            } else {
                for byte in key[position...] { word = word << 8 | UInt64(byte) }
            }
            sum = (sum ^ word) &* 0x9E37_79B9_7F4A_7C15
            sum ^= sum >> 32
            position += 8
        }
        return Name(hash: UInt64(bitPattern: Int64(hasher.finalize())), check: sum & hashMask)
    }

    /// Where the search for a key begins.
    private func first(of name: Name) -> Int {
        Int(name.hash.multipliedFullWidth(by: UInt64(table.count)).high)
    }

    /// Where the key is, or would be.
    private func place(of name: Name) -> Int {
        var place = first(of: name)
        while table[place].rest != 0 {
            if table[place].hash == name.hash, table[place].rest & Self.hashMask == name.check {
                break
            }
            place += 1
            if place == table.count { place = 0 }
        }
        return place
    }

    /// Notes the last offset of a key; there is room for it.
    func put(_ name: Name, _ offset: Offset) {
        let place = place(of: name)
        if table[place].rest == 0 { count += 1 }
        let distance = UInt64(offset.rawValue - first.rawValue + 1)
        table[place] = Entry(hash: name.hash, rest: distance << Self.hashBits | name.check)
    }

    /// The last offset of a key; nil if it was not seen.
    func last(_ name: Name) -> Offset? {
        let distance = table[place(of: name)].rest >> Self.hashBits
        return distance == 0 ? nil : first + (Int64(distance) - 1)
    }
}
