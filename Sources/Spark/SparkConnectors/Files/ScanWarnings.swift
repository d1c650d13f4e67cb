internal import Synchronization

/// Reports the warnings of a scan's pieces in the order of the input, whichever lane is faster.
final class ScanWarnings: Sendable {
    /// All kinds but `other` are reported only once.
    enum Kind { case malformed, layout, ignoredValues, decimalComma, quotes, other }

    /// Remembers the warnings of all scans of a table.
    final class Reported: Sendable {
        fileprivate let kinds = Mutex<Set<Kind>>([])
    }

    private struct State {
        var pieceCount = 0
        /// The first piece that has not ended. The warnings of later ones are held back.
        var current = 0
        var ended: Set<Int> = []
        var held: [Int: [(kind: Kind, text: String)]] = [:]
    }

    private let state = Mutex(State())
    private let reported: Reported
    private let warn: @Sendable (String) -> Void

    init(after reported: Reported, warn: @escaping @Sendable (String) -> Void) {
        self.reported = reported
        self.warn = warn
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
        if kind == .other || reported.kinds.withLock({ $0.insert(kind).inserted }) { warn(text) }
    }
}
