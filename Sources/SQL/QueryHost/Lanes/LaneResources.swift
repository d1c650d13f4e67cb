internal import LaneHost
internal import MillraceBase
internal import MillraceRocksDB
package import MillraceStreamCore
package import MillraceStreams
internal import SQLEngine
package import SQLValues
internal import Synchronization

/// The memory and the disk that the local queries of a process share.
package final class LaneResources: Sendable {
    package let pool = MemoryPool(limit: ResourceSettings().memoryBytes, space: DiskSpace())
    private let storage = Mutex<(bytes: Int, copies: RocksDBStorage)?>(nil)

    package init() { ProcessHeap.configure }

    /// Removes the local copies that no query has used for a week.
    package static func removeAbandonedCopies() {
        AbandonedCopies.remove(
            under: DiskSpace.stateRoot, now: Int(SystemClock.milliseconds() / 1000))
    }

    /// The options of a query's lanes. Its budget becomes that of the process.
    package func options(for settings: ResourceSettings, lanes: Int) -> DrivenLanes.Options {
        pool.limit = settings.memoryBytes
        OutOfMemory.noteBudget(settings.memory, warn: Console.warn)
        var options = DrivenLanes.Options(lanes: Int32(lanes), pool: pool)
        options.storage =
            switch settings.state {
            case .auto: .automatic
            case .memory: .memory
            case .rocksdb: .disk
            }
        options.scheduler = LaneThreads(threads: settings.threadCount)
        options.seed = .random(in: 0 ... .max)
        return options
    }

    /// Opens local copies, whose caches and buffers take up to half of the budget.
    package func copies(for settings: ResourceSettings) -> any StateCopyProvider {
        let bytes = max(settings.memoryBytes / 2, MemoryBudget.minimum)
        return storage.withLock { storage in
            if let storage, storage.bytes == bytes { return storage.copies }
            let copies = RocksDBStorage(memory: bytes)
            storage = (bytes, copies)
            return copies
        }
    }
}
