internal import MillraceBase

/// Writes the journal's appends to their segments, after an unclean stop and before any log opens.
struct JournalReplay {
    /// The state of each log that has an entry.
    private(set) var logs: [String: JournaledLog] = [:]
    private(set) var lastFrame: UInt64 = 0
    /// Whether a frame is missing before the last one. Only the last write can be torn.
    private(set) var isDamaged = false
    /// The appends of each log that no later entry has made void, in order.
    private var appends: [String: [JournalEntry]] = [:]

    /// Replays the journal. Returns nil if the directory has none.
    /// - Throws: `.file`, or `.malformed` for the journal of a later release.
    init?(_ files: JournalFiles, mutation: JournalMutation?) throws(StorageError) {
        var contents: [UnsafeMutableRawBufferPointer] = []
        defer { for memory in contents { memory.deallocate() } }
        var frames: [UInt64: (frame: JournalFrame, file: UnsafeRawBufferPointer)] = [:]
        do throws(FileFault) {
            for salt in try files.salts() {
                let file = try files.fileSystem.open(files.path(salt: salt), .read)
                let memory = UnsafeMutableRawBufferPointer.allocate(
                    byteCount: Int(try file.size()), alignment: 8)
                contents.append(memory)
                let count = try file.read(into: memory, at: 0)
                let bytes = UnsafeRawBufferPointer(rebasing: memory[..<count])
                for frame in JournalFrame.all(in: bytes, salt: salt) {
                    frames[frame.number] = (frame, bytes)
                }
            }
        } catch {
            throw .file(error)
        }
        guard let last = frames.max(by: { $0.key < $1.key })?.value.frame else { return nil }
        guard last.version == JournalFrame.version else {
            throw .malformed(
                path: files.directory,
                reason: "its journal has the unknown version \(last.version); start the release "
                    + "that wrote it, and stop that cleanly")
        }

        lastFrame = last.number
        for number in last.firstNeeded...last.number {
            let entries = frames[number].flatMap {
                JournalEntry.all(in: UnsafeRawBufferPointer(rebasing: $0.file[$0.frame.body]))
            }
            for entry in entries ?? [] { read(entry) }
            guard entries == nil else { continue }
            // The missing frame may have made earlier appends void.
            isDamaged = true
            appends = [:]
        }
        if mutation == .skipReplay { appends = [:] }
        do throws(FileFault) {
            for name in appends.keys.sorted() { try restore(name, in: files) }
        } catch {
            throw .file(error)
        }
        appends = [:]
    }

    private mutating func read(_ entry: JournalEntry) {
        if logs[entry.name]?.topic != entry.log.topic { appends[entry.name] = nil }
        logs[entry.name] = entry.kind == .remove ? nil : entry.log
        switch entry.kind {
        case .state: break
        case .append: appends[entry.name, default: []].append(entry)
        case .remove: appends[entry.name] = nil
        case .release: appends[entry.name]?.removeAll { $0.place < entry.place }
        case .cut:
            appends[entry.name]?.removeAll { $0.place >= entry.place }
            // A follower's append has several batches, and the cut can fall between them.
            guard var last = appends[entry.name]?.popLast() else { return }
            if last.place.segment == entry.place.segment {
                let kept = Int(entry.place.position - last.place.position)
                last.bytes = UnsafeRawBufferPointer(rebasing: last.bytes.prefix(kept))
            }
            appends[entry.name]?.append(last)
        }
    }

    private func restore(_ name: String, in files: JournalFiles) throws(FileFault) {
        let folder = files.directory + "/" + name
        guard let entries = appends[name], let first = entries.first,
            try prepare(folder, for: first, files.fileSystem)
        else { return }
        var start = try files.fileSystem.list(folder).compactMap { SegmentFileKind.parse($0.name) }
            .filter { $0.kind == .log }.map { Offset($0.offset) }.min()
        let bySegment = Dictionary(grouping: entries, by: \.place.segment)
        for (segment, entries) in bySegment.sorted(by: { $0.key < $1.key }) {
            if start.map({ $0 > segment }) ?? true {
                // If earlier records still waited for a flush, they are lost with their files and
                // nothing here was acknowledged. As the first segment, this one would hide the gap.
                guard entries.contains(where: { $0.log.syncedEnd > segment }) else { continue }
                start = segment
            }
            let path = folder + "/" + SegmentFileKind.log.name(of: segment.rawValue)
            let file = try files.fileSystem.open(path, .readWrite)
            for entry in entries {
                // Retention can count from a segment's last write, so intact bytes are left alone.
                let found = try file.bytes(at: entry.place.position, count: entry.bytes.count)
                guard !found.elementsEqual(entry.bytes) else { continue }
                try file.write(entry.bytes, at: entry.place.position)
            }
        }
    }

    /// Restores the directory and the topic id of a new log.
    /// - Returns: false if the directory was removed, or belongs to another topic.
    private func prepare(
        _ folder: String, for first: JournalEntry, _ fileSystem: any FileSystem
    ) throws(FileFault) -> Bool {
        if try fileSystem.attributes(folder) == nil {
            // Earlier records were synced with the directory, so no power cut has removed it.
            guard first.place == JournalEntry.Place() else { return false }
            try fileSystem.createDirectory(folder)
        }
        let path = folder + "/" + PartitionMetadataFile.name
        if let bytes = try fileSystem.contents(path),
            let found = try? PartitionMetadataFile.decode(bytes, path: path)
        {
            return found == first.log.topic
        }
        try fileSystem.replaceContents(
            path, with: PartitionMetadataFile.encode(first.log.topic), durably: false)
        return true
    }
}
