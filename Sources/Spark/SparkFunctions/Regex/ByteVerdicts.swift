internal import MillraceStreams
internal import SQLValues

/// What a pattern such as `,`, `[^a-z]` or `\s+` does with each ASCII character.
///
/// Such a pattern often matches many times in a text, and each search by a library is slow to
/// start. The library is asked once for each character, and does the searches that meet others.
struct ByteVerdicts {
    private enum Verdict { case differs, matches, unknown }

    private let table: UnsafeMutablePointer<Verdict>
    /// Whether a match takes all neighboring characters that match.
    private let isRun: Bool

    /// Returns nil for other patterns. The owner calls `deallocate`.
    init?(_ tree: JavaRegexNode) {
        switch tree.unwrapped {
        case .character: isRun = false
        case .repetition(.character, least: 1, most: nil, mode: ""): isRun = true
        default: return nil
        }
        table = .allocate(capacity: 256)
        table.initialize(repeating: .unknown, count: 256)
    }

    func deallocate() { table.deallocate() }

    /// The next match, which is empty if there is none; nil if an unknown byte could change it.
    @inline(__always)
    func find(in text: Bytes, from start: Int) -> Range<Int>? {
        var first = start
        while first < text.count, table[Int(text[first])] == .differs { first &+= 1 }
        guard first < text.count else { return 0..<0 }
        guard table[Int(text[first])] == .matches else { return nil }

        var end = first &+ 1
        while isRun, end < text.count, table[Int(text[end])] != .differs {
            guard table[Int(text[end])] == .matches else { return nil }
            end &+= 1
        }
        return Range(uncheckedBounds: (first, end))
    }

    /// Asks about the first unknown byte from `start` on, if that is an ASCII character.
    func learn(_ text: Bytes, from start: Int, by matcher: RegexMatcher) {
        let unknown = text[start...].firstIndex { table[Int($0)] == .unknown }
        guard let index = unknown, text[index] < 0x80 else { return }

        let one = text.extracting(index..<index + 1)
        let isMatch = matcher.find(in: one, isUTF8: true, from: 0, spans: nil, count: 0)
        table[Int(one[0])] = isMatch ? .matches : .differs
    }
}
