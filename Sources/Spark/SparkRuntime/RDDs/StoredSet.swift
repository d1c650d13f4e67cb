internal import MillraceStreamCore
internal import SparkWire

/// The blocks of an RDD, of which executors may hold a part.
///
/// While they do, the set keeps its stage. If one of them is lost, the whole stage runs again,
/// because a function that is not deterministic could give a part other elements.
package final class StoredSet: Sendable {
    /// What executors hold of a set. They free it some time after this object.
    final class Remote: Sendable {
        /// The numbers in use, and the next one.
        private static let numbers = Monitor<(live: Set<Int>, next: Int)>(([], 0))

        let number = numbers.take {
            $0.live.insert($0.next)
            $0.next += 1
            return $0.next - 1
        }

        deinit { Self.numbers.take { [number] in _ = $0.live.remove(number) } }

        static var inUse: HeldSets.InUse {
            numbers.read { HeldSets.InUse(live: Array($0.live), next: $0.next) }
        }
    }

    /// Where the blocks are at one time.
    struct Places: Sendable {
        /// What the driver has.
        var own: BlockSet
        var remote: (name: Remote, holders: Set<RunID>, bytes: Int, stage: Stage)?
        /// The most stages that must run again to restore it.
        var depth = 0
    }

    let places: Monitor<Places>

    init(_ places: Places) { self.places = Monitor(places) }

    package convenience init(_ blocks: BlockSet) { self.init(Places(own: blocks)) }

    package var byteCount: Int { places.read { $0.own.byteCount + ($0.remote?.bytes ?? 0) } }

    /// Nil while executors hold a part.
    package var whole: BlockSet? { places.read { $0.remote == nil ? $0.own : nil } }

    /// Keeps all blocks in the driver, unless another thread has already brought them.
    func settle(_ blocks: BlockSet) {
        _ = places.take { places in
            defer { if places.remote != nil { places = Places(own: blocks) } }
            // The stage and its inputs are freed outside the lock.
            return places
        }
    }
}
