/// The time that an activity has taken recently. It grows while the activity takes more than a
/// third of the time.
struct RecentTime {
    private(set) var seconds = 0.0
    private var end = ContinuousClock.now

    /// Adds a period that ends now.
    mutating func add(since start: ContinuousClock.Instant) {
        add((.now - start) / .seconds(1))
    }

    mutating func add(_ period: Double) {
        let now = ContinuousClock.now
        let pause = max((now - end) / .seconds(1) - period, 0)
        seconds = min(max(seconds - pause / 2, 0) + period, 1)
        end = now
    }
}

/// Decides from the measured calls of a function how to divide its requests. An *item* is a row, a
/// Series or a group, and a *piece* is the items that one process gets at once. Times are seconds.
struct CallCost {
    /// How the items of a request can be divided.
    enum Division {
        case never
        /// Each item is a call. A process that takes long returns only the first results.
        case items
    }

    /// A first call that is shorter than this may only have imported modules.
    static let warmUp = 1.0
    private static let piece = 0.03
    /// Less work is not worth a request to a second process.
    private static let helpMin = 0.004
    /// Less work is not worth the start of a process.
    private static let startMin = 0.3
    /// A shorter measurement proves nothing.
    private static let sampleMin = 0.02

    let division: Division
    private var perItem = 0.0
    /// The measured time of the current request.
    private var sample = 0.0
    private var recent = RecentTime()

    init(_ division: Division) { self.division = division }

    mutating func beginRequest() { sample = 0 }

    /// - Parameter time: Without the waits for a processor. With them, a busy host would get
    ///   smaller pieces and more processes, and so more work.
    mutating func record(items: Int, time: Double, isFirstCall: Bool) {
        guard !isFirstCall || time > Self.warmUp else { return }
        perItem = time / Double(max(items, 1))
        sample += time
        recent.add(time)
    }

    /// Whether one more process should help with the items that no process has yet.
    func wantsHelp(with items: Int, processes: Int) -> Bool {
        switch division {
        case .never: false
        case .items: items > 1 && perItem * Double(items) >= Self.helpMin * Double(processes)
        }
    }

    func isWorthStart(for items: Int, processes: Int) -> Bool {
        let rest = sample >= Self.sampleMin ? perItem * Double(items) : 0
        return recent.seconds >= Self.startMin || rest >= Self.startMin * Double(processes)
    }

    /// The size of equal pieces, of which each process gets the same number.
    func pieceSize(of items: Int, processes: Int) -> Int {
        let time = division == .items ? perItem * Double(items) / Double(processes) : 0
        let pieces = processes * max(Int((time / Self.piece).rounded(.up)), 1)
        return (items + pieces - 1) / pieces
    }
}
