public import MillraceBase

/// Defines how a stream is divided by time.
public struct Window: Hashable, Sendable {
    /// In milliseconds. For sessions, both are the gap.
    @usableFromInline package let size: Int64
    @usableFromInline package let slide: Int64
    /// Windows end at `offset` plus a multiple of `slide`. In `0..<slide`.
    @usableFromInline package var offset: Int64 = 0
    /// Nil for UTC and for fixed UTC offsets, which are part of `offset`.
    @usableFromInline package var zone: ZoneRules?
    @usableFromInline package var isSession = false
    /// Set by `WindowedStream.emit(_:)`.
    @usableFromInline package var emitsUpdates = false
    private var zoneProblem: String?

    @usableFromInline
    package init(size: Int64, slide: Int64) { (self.size, self.slide) = (size, slide) }

    /// Consecutive windows of `size`, aligned to 1970-01-01 00:00 UTC.
    public static func tumbling(_ size: Duration) -> Window { sliding(size, every: size) }

    /// Consecutive windows of `size`, shifted by an offset or aligned to local time. See
    /// `sliding(_:every:offset:timeZone:)`.
    public static func tumbling(
        _ size: Duration, offset: Duration = .zero, timeZone: String? = nil
    ) -> Window { sliding(size, every: size, offset: offset, timeZone: timeZone) }

    /// Windows of `size` that end at each multiple of `every`. If `every` is larger than `size`,
    /// elements between two windows are ignored.
    public static func sliding(_ size: Duration, every: Duration) -> Window {
        Window(size: size.wholeMilliseconds, slide: every.wholeMilliseconds)
    }

    /// Sliding windows that are shifted by an offset or aligned to local time.
    /// - Parameters:
    ///   - size: the length of a window.
    ///   - every: the time between the ends of two windows.
    ///   - offset: added to every window boundary. It may be negative.
    ///   - timeZone: an IANA name such as `"Europe/Berlin"`, or a UTC offset such as `"+05:30"`.
    ///     Boundaries follow the local clock, so a day can have 23 or 25 hours. If `every` divides
    ///     an hour, a clock change of an hour does not change the length of a window.
    public static func sliding(
        _ size: Duration, every: Duration, offset: Duration = .zero, timeZone: String? = nil
    ) -> Window {
        var window = sliding(size, every: every)
        guard window.slide > 0 else { return window }
        var shift = offset.wholeMilliseconds
        if let timeZone {
            do {
                if let fixed = try ZoneRules.fixedOffset(named: timeZone) {
                    shift -= fixed
                } else {
                    window.zone = try ZoneRules.load(timeZone).adjusted(forSlide: window.slide)
                }
            } catch { window.zoneProblem = error.description }
        }
        window.offset = floorModulo(shift, window.slide)
        return window
    }

    /// Groups the elements of a key that are less than `gap` apart. A session starts at its first
    /// element and ends `gap` after its last one.
    public static func session(gap: Duration) -> Window {
        var window = tumbling(gap)
        window.isSession = true
        return window
    }

    /// The parameters that give stored state its meaning. They are part of the plan's fingerprint.
    @usableFromInline package var details: String {
        if isSession { return "gap=\(size)ms" }
        var text = "size=\(size)ms every=\(slide)ms"
        if offset != 0 { text += " offset=\(offset)ms" }
        if let zone { text += " zone=\(zone.name)" }
        if emitsUpdates { text += " emit=onUpdate" }
        return text
    }

    /// Why the window is invalid, or nil.
    @usableFromInline package var problem: String? {
        if isSession { return size > 0 ? nil : "session gap must be at least 1 ms, not \(size) ms" }
        let given = "(size \(size) ms, slide \(slide) ms)"
        if slide <= 0 || size <= 0 { return "window size and slide must be at least 1 ms \(given)" }
        guard (size - 1) / slide >= Slice.partsMax else { return zoneProblem }
        return "window size must be at most \(Slice.partsMax) times the slide \(given)"
    }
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
