/// The open descriptors of a shard's logs. Owned by one thread.
///
/// A file that leaves the cache stays open while an unsent response, a write or a disk thread holds
/// it. Such files count against the capacity, so the cache shrinks, but only to about a quarter of
/// it. At that point `allowsHolding` turns false, and callers must not hold further files. The open
/// files therefore stay within the capacity plus a quarter.
package final class OpenFileCache {
    /// A file that was still in use when it left the cache.
    fileprivate final class HeldFile {
        weak var file: (any OpenFile)?
        /// The index in `held`.
        var place = 0
    }

    /// The number of open files after which one search for closed ones stops.
    private static let probesMax = 8

    private let capacity: Int
    private let slotsMin: Int
    private let heldMax: Int
    /// Slots that hold an open file, in the order of a clock's face (second chance).
    private var slots: [FileSlot] = []
    private var hand = 0
    /// May include files that were closed since the last search.
    private var held: [HeldFile] = []
    private var probe = 0
    /// The memory of the shard's `FileExcerpt`s.
    let excerptMemory = FileExcerpt.Memory()

    /// - Parameter capacity: how many files stay open between calls.
    package init(capacity: Int) {
        precondition(capacity > 0, "a log needs a file to write to")
        self.capacity = capacity
        // An operation can take a few files after it has checked `allowsHolding`. A small cache
        // must still serve them.
        slotsMin = min(capacity, max(8, capacity / 4 - 4))
        heldMax = max(32, capacity - slotsMin)
    }

    /// The number of files in the cache.
    package var count: Int { slots.count }

    /// Whether opening another file evicts one.
    var isFull: Bool { slots.count + held.count >= capacity }

    /// Whether a caller may keep a file beyond the current call.
    var allowsHolding: Bool {
        if held.count <= heldMax { return true }
        forgetClosed()
        return held.count <= heldMax
    }

    /// - Parameter suffix: ends the current name of a file that is about to be renamed.
    func file(of slot: FileSlot, suffix: String = "") throws(FileFault) -> any OpenFile {
        if let file = slot.file {
            slot.wasUsed = true
            return file
        }
        let file: any OpenFile
        if let entry = slot.held, let open = entry.file {
            forget(entry)
            file = open
        } else {
            file = try open(slot.path + suffix, in: slot.folder)
        }
        slot.held = nil
        keep(file, in: slot)
        return file
    }

    private func open(_ path: String, in folder: LogFolder) throws(FileFault) -> any OpenFile {
        do throws(FileFault) {
            return try folder.fileSystem(for: path).open(path, .readWrite)
        } catch {
            // Out of descriptors: those of idle logs are given back, before a log is given up.
            guard systemTooManyOpenFiles.contains(error.code), !slots.isEmpty else { throw error }
            closeAll()
            return try folder.fileSystem(for: path).open(path, .readWrite)
        }
    }

    /// Empties the cache, which closes every file that is not held.
    package func closeAll() {
        while let slot = slots.last { evict(slot) }
    }

    private func keep(_ file: any OpenFile, in slot: FileSlot) {
        precondition(slot.place == nil, "a slot stands once in the cache")
        forgetClosed()
        while slots.count >= slotsMin, isFull {
            while slots[hand].wasUsed {
                slots[hand].wasUsed = false
                hand = (hand + 1) % slots.count
            }
            evict(slots[hand])
            // The newest slot has filled the gap. It gets a full round before its turn.
            hand = hand + 1 < slots.count ? hand + 1 : 0
        }
        (slot.file, slot.wasUsed, slot.place) = (file, true, slots.count)
        slots.append(slot)
    }

    /// Releases the slot's file. Its next use opens the path again.
    func close(_ slot: FileSlot) {
        evict(slot)
        slot.held = nil
    }

    private func evict(_ slot: FileSlot) {
        guard let place = slot.place else { return }
        let entry = HeldFile()
        entry.file = slot.file
        (slot.file, slot.place) = (nil, nil)
        if entry.file != nil {
            (entry.place, slot.held) = (held.count, entry)
            held.append(entry)
        }
        let last = slots.removeLast()
        if last !== slot {
            slots[place] = last
            last.place = place
        }
        if hand >= slots.count { hand = 0 }
    }

    /// Removes closed files from `held`, in constant amortized time.
    private func forgetClosed() {
        var probes = min(Self.probesMax, held.count)
        while probes > 0, !held.isEmpty {
            if probe >= held.count { probe = 0 }
            if held[probe].file == nil {
                forget(held[probe])
            } else {
                (probe, probes) = (probe + 1, probes - 1)
            }
        }
    }

    private func forget(_ entry: HeldFile) {
        entry.file = nil
        let last = held.removeLast()
        guard last !== entry else { return }
        (held[entry.place], last.place) = (last, entry.place)
    }
}

/// A file of a segment that is opened when it is needed.
final class FileSlot {
    let folder: LogFolder
    let baseOffset: Int64
    let kind: SegmentFileKind
    /// Of a file that is to take another's place: `.cleaned`.
    let suffix: String
    fileprivate var file: (any OpenFile)?
    /// The evicted file, which the slot uses again if it is still open.
    fileprivate var held: OpenFileCache.HeldFile?
    fileprivate var place: Int?
    fileprivate var wasUsed = false

    init(folder: LogFolder, baseOffset: Int64, kind: SegmentFileKind, suffix: String = "") {
        self.folder = folder
        self.baseOffset = baseOffset
        self.kind = kind
        self.suffix = suffix
    }

    var name: String { kind.name(of: baseOffset) + suffix }
    var path: String { folder.path(name) }
    /// Whether a deferred step has yet to put the file at its path.
    var isDeferred: Bool { folder.deferred?.changes(path) ?? false }

    func open() throws(FileFault) -> any OpenFile { try folder.files.file(of: self) }
    func close() { folder.files.close(self) }

    /// Opens the file while its name still ends in `suffix`.
    func openBeforeRename(from suffix: String) throws(FileFault) {
        // Opening would replace a missing file with an empty one.
        guard try folder.directory.fileSystem.attributes(path + suffix) != nil else {
            throw FileFault(operation: "open", path: path + suffix, code: systemNoEntry)
        }
        _ = try folder.files.file(of: self, suffix: suffix)
    }
}

/// The files of a segment, by suffix.
enum SegmentFileKind: String, CaseIterable, Sendable {
    case log
    case index
    case timeindex
    case txnindex
    case snapshot

    /// The offset in 20 digits, and the suffix.
    func name(of offset: Int64) -> String { Self.digits(offset) + "." + rawValue }

    static func digits(_ offset: Int64) -> String {
        let text = String(offset)
        return String(unsafeUninitializedCapacity: 20) { digits in
            digits.initialize(repeating: UInt8(ascii: "0"))
            _ = digits[(20 - text.utf8.count)..<20].update(fromContentsOf: text.utf8)
            return 20
        }
    }

    /// Reads a name such as `00000000000000000012.index`, without a further suffix.
    static func parse(_ name: some StringProtocol) -> (offset: Int64, kind: SegmentFileKind)? {
        guard let dot = name.firstIndex(of: "."),
            name.utf8.distance(
                from: name.startIndex, to: dot) == 20,
            let offset = Int64(name[..<dot]), offset >= 0,
            let kind = SegmentFileKind(rawValue: String(name[name.index(after: dot)...]))
        else { return nil }
        return (offset, kind)
    }
}
