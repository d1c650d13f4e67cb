internal import CommandIO
internal import Operations

/// Shows the progress of moves: a bar on a terminal, and otherwise a line every five seconds.
struct MoveProgressBar {
    private static let width = 20
    private static let lineInterval = Duration.seconds(5)

    /// Whether only warnings are printed when standard error is not a terminal.
    private let isQuiet: Bool
    private let isTerminal = Terminal.errorIsTerminal
    private var nextLine = ContinuousClock.now + .seconds(1)

    init(isQuiet: Bool) { self.isQuiet = isQuiet }

    mutating func show(_ progress: MoveProgress) {
        for warning in progress.warnings {
            clear()
            Terminal.warning(warning)
        }
        let text =
            "\(progress.movesDone)/\(progress.moveCount) moves, "
            + "\(formattedSize(progress.bytesLeft)) left"
            + (progress.timeLeft.map { ", about \(Self.text($0))" } ?? "")
        if isTerminal {
            let done =
                progress.byteCount > 0
                ? 1 - Double(progress.bytesLeft) / Double(progress.byteCount)
                : Double(progress.movesDone) / Double(max(1, progress.moveCount))
            let filled = Int(done * Double(Self.width))
            Terminal.progress(
                "[" + String(repeating: "#", count: filled)
                    + String(repeating: "-", count: Self.width - filled) + "] " + text)
        } else if !isQuiet, ContinuousClock.now >= nextLine {
            nextLine = .now + Self.lineInterval
            Terminal.note(text)
        }
    }

    func clear() { if isTerminal { Terminal.progress("") } }

    private static func text(_ duration: Duration) -> String {
        let seconds = duration.components.seconds + 1
        if seconds < 60 { return "\(seconds)s" }
        if seconds < 3600 { return "\(seconds / 60)m \(seconds % 60)s" }
        return "\(seconds / 3600)h \(seconds % 3600 / 60)m"
    }
}
