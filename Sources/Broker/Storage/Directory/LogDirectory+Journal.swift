internal import MillraceBase

// Starting a directory with its journal.
extension LogDirectory {
    var journalFiles: JournalFiles { JournalFiles(directory: path, fileSystem: fileSystem) }

    /// Replays the journal, notes what may be lost, and begins a new journal. Afterwards, all that
    /// the logs contain is on the disk. It replaces `begin` and `trackLogEnds`.
    package func start(with options: Journal.Options) throws(StorageError) {
        let files = journalFiles
        try guarded { () throws(FileFault) in
            let isOutdated = try files.isOutdated()
            if wasStoppedCleanly || isOutdated { try files.removeAll() }
        }
        let replay = try JournalReplay(files, mutation: options.mutation)
        if replay?.isDamaged == true { try guarded { () throws(FileFault) in try note(.all) } }

        let unsynced = replay?.logs.values.filter(\.isUnsynced).map(\.topic)
        let trustsAll = options.mutation == .trustUnsynced
        try trackLogEnds(atRisk: unsynced.map { .topics(trustsAll ? [] : Set($0)) } ?? .all)

        let journal = Journal(files, after: replay, reserve: reserve, options: options)
        try guarded { () throws(FileFault) in
            // A killed process leaves records that are only in the page cache.
            if !wasStoppedCleanly, try hasRun() { try syncFileSystem() }
            let earlier = try files.salts()
            try files.writeProof()
            try journal.commit()
            try files.remove(salts: earlier)
        }
        adopt(journal, replay.map { $0.isDamaged ? .damaged : .intact } ?? .none)
        // Until the journal exists, only the mark of a clean stop proves that nothing is lost.
        try begin()
    }

    /// Makes the journal's queued entries durable. Blocks. A fault takes the directory offline.
    package func commitJournal() throws(StorageError) {
        try guarded { () throws(FileFault) in try journal?.commit() }
    }
}

/// What the start of a directory found of its journal.
package enum ReplayedJournal: Sendable {
    case none
    case intact
    case damaged
}
