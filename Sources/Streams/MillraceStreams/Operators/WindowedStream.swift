public import MillraceBase

/// When a window emits its results.
public struct WindowEmission: Hashable, Sendable {
    @usableFromInline package let isOnUpdate: Bool

    /// Once, when the watermark reaches the window's end plus the allowed lateness.
    public static let onClose = WindowEmission(isOnUpdate: false)
    /// At each checkpoint in which a key's result changes. The last update is the final result.
    public static let onUpdate = WindowEmission(isOnUpdate: true)
}

/// A keyed stream that is divided into windows of time. By default, each window emits its results
/// once, when the watermark of every partition has passed its end.
public struct WindowedStream<Key: StreamKey, Value> {
    /// The elements that arrived too late to be in any window.
    public let late: DataStream<Value>
    /// The other elements.
    @usableFromInline package let punctual: DataStream<Value>
    @usableFromInline package let key: @Sendable (Value) -> Key
    @usableFromInline package var window: Window
    @usableFromInline package let lateness: Int64

    @inlinable
    package init(_ keyed: KeyedStream<Key, Value>, _ window: Window, lateness: Int64) {
        if let problem = window.problem { keyed.stream.job.refuse(problem) }
        // An invalid window never runs. The replacement only prevents a division by zero.
        let window = window.problem == nil ? window : Window(size: 1, slide: 1)
        (self.window, self.lateness, key) = (window, lateness, keyed.key)
        punctual = keyed.stream.then("onTime", role: .timed) { wiring, id, output in
            let (now, made) = (wiring.now, wiring.counter(id))
            return { element, time in
                if !window.isLate(time.rawValue, at: now.pointee, lateness: lateness) {
                    made.pointee += 1
                    output(&element, time)
                }
            }
        }
        late = keyed.stream.then("late", role: .timed) { wiring, id, output in
            let (now, count) = (wiring.now, wiring.lateCount)
            let made = wiring.counter(id)
            return { element, time in
                if window.isLate(time.rawValue, at: now.pointee, lateness: lateness) {
                    count.pointee += 1
                    made.pointee += 1
                    output(&element, time)
                }
            }
        }
    }

    /// Sets when the aggregations of the returned stream emit their results.
    @inlinable
    public func emit(_ emission: WindowEmission) -> WindowedStream {
        if emission.isOnUpdate, window.isSession {
            punctual.job.refuse(
                """
                emit(.onUpdate) does not support session windows, because a session's bounds \
                change until it closes; remove emit(.onUpdate)
                """)
        }
        var stream = self
        stream.window.emitsUpdates = emission.isOnUpdate
        return stream
    }
}

extension KeyedStream {
    /// Divides the stream into windows of event time.
    /// - Parameters:
    ///   - window: the kind and size of the windows.
    ///   - allowedLateness: how long a window stays open after its end.
    @inlinable
    public func window(
        _ window: Window, allowedLateness: Duration = .zero
    ) -> WindowedStream<Key, Value> {
        WindowedStream(self, window, lateness: max(allowedLateness.wholeMilliseconds, 0))
    }
}

extension DataStream {
    /// Unavailable: a window requires a key.
    @available(*, unavailable, message: "a window requires a key: use .keyBy(…).window(…)")
    public func window(
        _ window: Window, allowedLateness: Duration = .zero
    ) -> WindowedStream<String, Element> { keyBy { _ in "" }.window(window) }
}
