import MillraceBase

/// Where the transactions of a log begin that readers of committed records are not to see yet:
/// those that are open, and those whose end is not committed. Empty for most logs.
struct LogTransactions {
    private struct Ended {
        var start: Offset
        var marker: Offset
    }

    /// Ascending. Two have the same start only in a damaged log.
    private var open: [Offset] = []
    /// In the order of their markers.
    private var ended: [Ended] = []

    /// Where the first open transaction began; nil if none is open.
    var firstOpen: Offset? { open.first }

    mutating func begin(at start: Offset) {
        // A snapshot names them in the order of producers.
        open.insert(start, at: place(of: start))
    }

    mutating func end(_ start: Offset, by marker: Offset) {
        let place = place(of: start)
        guard place < open.count, open[place] == start else { return }
        open.remove(at: place)
        ended.append(Ended(start: start, marker: marker))
    }

    private func place(of start: Offset) -> Int {
        guard let last = open.last, last >= start else { return open.count }
        var (low, high) = (0, open.count)
        while low < high {
            let middle = (low + high) / 2
            if open[middle] < start { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Everything before this is committed, and decided (KIP-98).
    /// - Parameter committed: the high watermark, which does not go back but with the log.
    mutating func lastStable(committed: Offset) -> Offset {
        guard !open.isEmpty || !ended.isEmpty else { return committed }
        ended.removeAll { $0.marker < committed }
        return ended.reduce(min(committed, open.first ?? committed)) { min($0, $1.start) }
    }
}
