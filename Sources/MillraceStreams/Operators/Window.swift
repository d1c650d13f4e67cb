public import MillraceBase

/// How event time is cut.
public struct Window: Hashable, Sendable {
    /// In milliseconds.
    @usableFromInline package let size: Int64
    @usableFromInline package let slide: Int64

    @inlinable
    package init(size: Int64, slide: Int64) { (self.size, self.slide) = (size, slide) }

    /// One window after the other: each moment is in one.
    @inlinable
    public static func tumbling(_ size: Duration) -> Window {
        Window(size: size.wholeMilliseconds, slide: size.wholeMilliseconds)
    }

    /// A window of `size` ends at each multiple of `every`, which `size` is a multiple of: each
    /// moment is in several.
    @inlinable
    public static func sliding(_ size: Duration, every: Duration) -> Window {
        Window(size: size.wholeMilliseconds, slide: every.wholeMilliseconds)
    }

    /// How many slices of `slide` a window has.
    @inlinable package var sliceCount: Int64 { size / slide }

    /// Why it cannot be used.
    @usableFromInline package var problem: String? {
        let given = "(size \(size) ms, slide \(slide) ms)"
        if slide <= 0 || size <= 0 { return "window size and slide must be at least 1 ms \(given)" }
        if size % slide != 0 { return "window size must be a multiple of the slide \(given)" }
        guard size / slide > Slice.partsMax else { return nil }
        return "window size must be at most \(Slice.partsMax) times the slide \(given)"
    }
}

/// A run of `slide` milliseconds. Windows are made of slices, so that each element is added up once
/// and not for each window that it is in.
///
/// An element that comes late may find the first windows over its slice closed. In which of them it
/// counts is decided by its own partition's time alone, never by how fast others are: it goes to a
/// slice of its own that these windows leave out. So the same input gives the same results.
@usableFromInline
package struct Slice: Hashable {
    /// Slice 0 begins with 1970.
    @usableFromInline package var index: Int64
    /// So many windows leave it out.
    @usableFromInline package var skipped: Int64

    @usableFromInline package static var partsMax: Int64 { 65_535 }

    @inlinable
    package init(index: Int64, skipped: Int64) { (self.index, self.skipped) = (index, skipped) }

    /// Both in one number: times are `bounded`, so they fit.
    @inlinable package var id: Int64 { index << 16 | skipped }
    @inlinable package init(id: Int64) { (index, skipped) = (id >> 16, id & 0xffff) }

    /// - Parameters:
    ///   - time: of an element.
    ///   - now: how far time has come in its partition; `.min`: nothing has come yet.
    /// - Returns: nil if all its windows are closed.
    @inlinable
    package init?(of time: Int64, at now: Int64, in window: Window, lateness: Int64) {
        index = floorDivide(time, window.slide)
        skipped = 0
        let firstEnd = (index + 1) * window.slide + lateness
        if now >= firstEnd {
            skipped = (now - firstEnd) / window.slide + 1
            if skipped >= window.sliceCount { return nil }
        }
    }
}

@inlinable @inline(__always)
package func floorDivide(_ a: Int64, _ b: Int64) -> Int64 {
    let quotient = a / b
    return a % b < 0 ? quotient - 1 : quotient
}

/// A span of event time.
public struct Interval: StreamKey {
    /// Its first moment.
    public var start: Timestamp
    /// The first moment after it.
    public var end: Timestamp
    /// A span.
    @inlinable
    public init(start: Timestamp, end: Timestamp) { (self.start, self.end) = (start, end) }
}

/// A key within one window.
public struct Windowed<Key: StreamKey>: StreamKey {
    /// The window's first moment.
    public var start: Timestamp
    /// The first moment after it.
    public var end: Timestamp
    /// The key.
    public var key: Key
    /// A key within one window.
    @inlinable
    public init(start: Timestamp, end: Timestamp, key: Key) {
        (self.start, self.end, self.key) = (start, end, key)
    }
}
