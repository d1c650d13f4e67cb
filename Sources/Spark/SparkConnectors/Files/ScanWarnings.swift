internal import SparkRuntime
internal import Synchronization

/// Reports the warnings of a scan's pieces in the order of the input, whichever lane is faster.
final class ScanWarnings: Sendable {
    /// Some kinds are reported only once.
    enum Kind { case malformed, quotes, other }

    /// Remembers a warning for all scans of a table.
    final class Once: Sendable {
        fileprivate let isReported = Atomic(false)
    }

    private struct State {
        var pieceCount = 0
        /// The first piece that has not ended. The warnings of later ones are held back.
        var current = 0
        var ended: Set<Int> = []
        var held: [Int: [(kind: Kind, text: String)]] = [:]
    }

    private let state = Mutex(State())
    private let malformed: Once
    private let quotes = Once()
    private let warn: @Sendable (String) -> Void

    init(malformed: Once, warn: @escaping @Sendable (String) -> Void) {
        (self.malformed, self.warn) = (malformed, warn)
    }

    /// - Returns: the number of a piece that follows all others.
    func addPiece() -> Int {
        state.withLock {
            $0.pieceCount += 1
            return $0.pieceCount - 1
        }
    }

    /// - Parameter piece: Nil for the rows after all pieces.
    func add(_ kind: Kind, _ text: String, of piece: Int?) {
        state.withLock {
            let piece = piece ?? $0.pieceCount
            guard piece > $0.current else { return report(kind, text) }
            $0.held[piece, default: []].append((kind, text))
        }
    }

    func end(_ piece: Int) {
        state.withLock { state in
            state.ended.insert(piece)
            while state.ended.remove(state.current) != nil {
                state.current += 1
                for (kind, text) in state.held.removeValue(forKey: state.current) ?? [] {
                    report(kind, text)
                }
            }
        }
    }

    private func report(_ kind: Kind, _ text: String) {
        let once = kind == .malformed ? malformed : kind == .quotes ? quotes : nil
        if let once, once.isReported.exchange(true, ordering: .relaxed) { return }
        warn(text)
    }
}
