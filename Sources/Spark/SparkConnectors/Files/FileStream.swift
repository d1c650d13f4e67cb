internal import Glibc
internal import MillraceBase
internal import MillraceConnectors
internal import SparkRuntime
internal import SparkWire

/// Reads each file of a table once. The position counts the triggers with files, and `SeenFiles`
/// keeps their URLs in the checkpoint.
final class FileStream: SparkFileSource {
    /// `textFileStream` sets this option, to skip the files that exist at its first start.
    static let newFilesOption = "millrace.newfilesonly"
    /// The entry that shows that those files are among the entries.
    private static let startedKey = "started"
    /// A listing that takes fewer seconds than this is simply repeated.
    private static let cheapListingSeconds = 0.005
    /// A local file is read once it has not changed for this long.
    private static let settleMilliseconds: Int64 = 50
    /// Files of this total size do not wait for the interval of a sink.
    private static let backlogBytes: Int64 = 64 << 20

    private let table: FileTable
    private let cleaner: SourceCleaner?
    private var seen: SeenFiles
    /// The files that are not planned yet, in the order in which they will be.
    private var waiting: ArraySlice<ListedFile> = []
    /// The URLs of the planned trigger, and those of its files that exist.
    private var planned: (urls: [String], files: [String: ListedFile]) = ([], [:])
    /// How many of the waiting files can be planned without a new listing; nil before the first.
    private var cachedCount: Int?
    /// Set if the last listing has found no new file.
    private var quiet: QuietDirectories?
    private(set) var pollInterval = 0.1

    let waitsForData = true
    var isShared: Bool { table.isShared }

    init(_ table: FileTable) throws(SparkError) {
        self.table = table
        cleaner = try SourceCleaner(table)
        seen = SeenFiles([:], options: table.options)
    }

    var name: String {
        "FileStreamSource[\(table.listings.map(\.address.description).joined(separator: ", "))]"
    }

    func position(_ offset: Int) -> String { "{\"logOffset\":\(offset)}" }

    private static func offset(_ position: String) -> Int {
        Int(position.filter { $0.isNumber || $0 == "-" }) ?? -1
    }

    func open(at position: String?, _ context: SourceContext) throws -> String {
        seen = SeenFiles(context.entries, options: table.options)
        if table.options[Self.newFilesOption] != nil, context.entries.isEmpty {
            let now = SystemClock.milliseconds()
            seen.add(try seen.newFiles(of: table, now: now), at: 0, now: now)
            seen.changes[Self.startedKey] = Self.startedKey
            return self.position(0)
        }
        if let end = context.plannedEnd, end != position {
            planned.urls = SeenFiles.urls(at: Self.offset(end), in: context.entries)
        }
        return position ?? self.position(-1)
    }

    func reads(_ file: SparkSourceFile) throws -> Bool {
        let address = try FileAddress(encodedURL: file.url)
        return table.listings.contains { $0.address.withoutGlob.contains(address) }
    }

    func entries(of files: [SparkSourceFile]) throws -> [String: String] {
        var seen = SeenFiles([:], options: table.options)
        let batches = Dictionary(grouping: files, by: \.position)
        for (position, batch) in batches.sorted(by: { $0.key < $1.key }) {
            let known = try batch.map { file -> SeenFiles.File in
                (try FileAddress(encodedURL: file.url).description, file.modified)
            }
            seen.add(known, at: position, now: SystemClock.milliseconds())
        }
        return seen.changes.compactMapValues { $0 }
    }

    func files(in entries: [String: String]) -> [SparkSourceFile] {
        let now = SystemClock.milliseconds()
        return SeenFiles(entries, options: table.options).files.map {
            SparkSourceFile(url: $0.url, modified: min($0.modified, now), position: 0)
        }
    }

    func refresh() throws {
        if try hasCachedTrigger() { return }
        let start = ContinuousClock.now
        let startTime = SystemClock.milliseconds()
        let isRemote = table.listings.contains { $0.address.bucket != nil }
        // Looking for files takes at most a tenth of an idle query's time.
        var seconds: Double { (.now - start) / .seconds(1) }
        func pace() { pollInterval = max(isRemote ? 1 : 0.1, seconds * 10) }
        if quiet?.areUnchanged == true { return pace() }
        var new = try seen.newFiles(of: table, now: startTime)
        try cleaner?.checkListing()
        pace()
        let isWorthWatching = new.isEmpty && seconds >= Self.cheapListingSeconds
        quiet = isWorthWatching ? QuietDirectories(table.listings, listedAt: startTime) : nil
        if !planned.urls.isEmpty {
            planned.files = Dictionary(try table.files(isStream: true).map { ($0.url, $0) }) { $1 }
        }
        let now = SystemClock.milliseconds()
        if new.contains(where: { abs(now - ($0.entry.modified ?? 0)) < Self.settleMilliseconds }) {
            usleep(UInt32(Self.settleMilliseconds) * 1000)
            let later = Set(try seen.newFiles(of: table, now: now).map(\.entry))
            new.removeAll { !later.contains($0.entry) }
        }
        new.sort { $0.entry.modified ?? 0 < $1.entry.modified ?? 0 }
        waiting = (table.options.flag("latestfirst") ? new.reversed() : new)[...]
        cachedCount = nil
    }

    /// The files of the next trigger.
    private func nextFiles(isLimited: Bool) -> ArraySlice<ListedFile> {
        guard isLimited else { return waiting }
        var bytesLeft = table.options.limit("maxbytespertrigger") ?? .max
        let fitting = waiting.prefix(table.options.limit("maxfilespertrigger") ?? .max).prefix {
            bytesLeft -= Int($0.entry.size)
            return bytesLeft >= 0
        }
        return waiting.prefix(max(fitting.count, 1))
    }

    /// Whether the files that earlier triggers have left are enough for the next, and unchanged.
    private func hasCachedTrigger() throws -> Bool {
        let options = table.options
        let next = nextFiles(isLimited: true)
        guard cachedCount ?? 0 > 0, !next.isEmpty, !options.flag("latestfirst") else {
            return false
        }
        if next.count == waiting.count {
            let ratio = options["discardcachedinputratio"].flatMap { Double($0) } ?? 0.2
            let sizes = [
                ("maxfilespertrigger", next.count),
                ("maxbytespertrigger", next.reduce(0) { $0 + Int($1.entry.size) }),
            ]
            for (name, size) in sizes where Double(size) < ratio * Double(options.limit(name) ?? 0)
            {
                return false
            }
        }
        return try next.allSatisfy { try $0.store.entry($0.entry.path) == $0.entry }
    }

    func end(after start: String, isLimited: Bool) -> String {
        let files = Array(nextFiles(isLimited: isLimited))
        waiting = files.count < waiting.count ? waiting.dropFirst(files.count) : []
        cachedCount =
            cachedCount.map { $0 - files.count }
            ?? table.options["maxcachedfiles"].flatMap { Int($0) } ?? 10_000
        planned = (files.map(\.url), Dictionary(files.map { ($0.url, $0) }) { $1 })
        guard !files.isEmpty else { return start }
        let offset = Self.offset(start) + 1
        seen.add(files, at: offset, now: SystemClock.milliseconds())
        return self.position(offset)
    }

    var hasBacklog: Bool { !waiting.isEmpty }

    func isDue(after waited: Duration) -> Bool {
        nextFiles(isLimited: true).count < waiting.count
            || waiting.reduce(0) { $0 + $1.entry.size } >= Self.backlogBytes
    }

    func takeEntries() -> [String: String?] {
        defer { seen.changes = [:] }
        return seen.changes
    }

    func reader(from start: String, to end: String, columns: [[Int]]) throws -> any RowReader {
        for url in planned.urls where planned.files[url] == nil {
            // The path may have been edited since the trigger was planned.
            planned.files[url] = try table.listings.first?.file(at: try FileAddress(url))
            if planned.files[url] == nil { try table.skipMissing(url) }
        }
        return FileScan(planned.urls.compactMap { planned.files[$0] }, of: table, columns: columns)
    }

    func commit(_ position: String) {
        cleaner?.clean(planned.urls.compactMap { planned.files[$0] }, warn: table.warn)
        // A query without a checkpoint does not take the entries.
        planned = ([], [:])
        seen.changes = [:]
    }
}
