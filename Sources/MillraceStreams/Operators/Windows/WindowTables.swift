/// What the change log says of the windows that have closed.
public struct ClosedWindows: Codable, Equatable, Sendable {
    /// The last one ends with this slice.
    @usableFromInline package var last: Int64
    /// How many milliseconds longer than its end a window was waited for.
    @usableFromInline package var lateness: Int64

    @inlinable
    package init(last: Int64, lateness: Int64) { (self.last, self.lateness) = (last, lateness) }
}

/// The states of an aggregation by windows: a table for each slice of time.
public final class WindowTables<State> {
    @usableFromInline package var tables: [Int64: KeyedTable<State>] = [:]
    /// Slices of which the change log has something.
    @usableFromInline package var logged: Set<Int64> = []
    /// Windows up to this one have closed: it ends with slice `closed`.
    @usableFromInline package var closed = Int64.min
    /// What the change log says of `closed`. A build that waits longer or shorter than the last one
    /// would find another window by the time alone.
    @usableFromInline package var loggedClosed: ClosedWindows
    @usableFromInline package let window: Window
    @usableFromInline package let lateness: Int64

    @inlinable
    package init(_ window: Window, lateness: Int64) {
        (self.window, self.lateness) = (window, lateness)
        loggedClosed = ClosedWindows(last: .min, lateness: lateness)
    }

    /// The change log has come back, and time had come to `now`.
    @inlinable
    package func settle(at now: Int64) {
        for table in tables.values { table.takeTouched { _, _ in } }
        // Older versions close windows too, and do not write it. The time tells which, if they have
        // waited for as long as the build that wrote last.
        closed = max(
            loggedClosed.last, window.lastClosed(at: now, lateness: loggedClosed.lateness))
    }

    /// The table of a slice, or nil if no window will need it any more.
    @inlinable
    package func table(_ id: Int64) -> KeyedTable<State>? {
        if let table = tables[id] { return table }
        guard lastWindow(of: id) > closed else { return nil }
        let table = KeyedTable<State>()
        tables[id] = table
        return table
    }

    /// The number of the last window that covers a slice.
    @inlinable
    package func lastWindow(of id: Int64) -> Int64 {
        window.numbers(ofSlice: Slice(id: id).index).upperBound - 1
    }

    /// Visits the windows in a range that have slices, in ascending order, until `body` returns
    /// false.
    @inlinable
    package func forEachWindow(
        after previous: Int64, through last: Int64,
        _ body: (_ number: Int64, _ parts: [KeyedTable<State>]) -> Bool
    ) {
        guard last > previous else { return }
        var rest = tables.sorted { $0.key < $1.key }.map { id, table in
            let slice = Slice(id: id)
            return (numbers: window.numbers(ofSlice: slice.index), slice: slice, table: table)
        }[...]
        var number = previous + 1
        while true {
            rest = rest.drop { $0.numbers.upperBound <= number }
            guard let next = rest.first else { return }
            number = max(number, next.numbers.lowerBound)
            guard number <= last else { return }
            let parts = rest.prefix { $0.numbers.lowerBound <= number }
                .filter { $0.numbers.lowerBound + $0.slice.skipped <= number }.map(\.table)
            guard parts.isEmpty || body(number, parts) else { return }
            number += 1
        }
    }

    /// Drops the slices that no window needs any more.
    /// - Parameter body: gets those that the change log knows of.
    @inlinable
    package func dropClosed(_ body: (_ id: Int64, KeyedTable<State>) -> Void) {
        guard closed != .min else { return }
        for id in tables.keys.sorted() where lastWindow(of: id) <= closed {
            if logged.remove(id) != nil, let table = tables[id] { body(id, table) }
            tables[id] = nil
        }
    }
}
