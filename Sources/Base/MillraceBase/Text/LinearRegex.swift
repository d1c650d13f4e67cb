/// A regular expression in RE2's syntax that is matched in time linear in the text, whatever the
/// expression: peers send them.
///
/// Knows literals, `.`, classes, groups, alternatives, repetitions, `^ $ \A \z \b \B`, `(?i)` and
/// `(?s)`; not the classes of Unicode (`\p`). A program of states is walked with all states that a
/// position may have at once, as Thompson did it.
package struct LinearRegex: Sendable {
    /// What a state looks at, and where it goes.
    enum Step: Sendable {
        case scalar(ScalarSet, next: Int)
        case split(Int, Int)
        case check(Anchor, next: Int)
        /// Records the position in a capture slot. Only `CapturingRegex` has these steps.
        case save(Int, next: Int)
        case end
    }

    enum Anchor: Sendable { case start, end, wordEdge, noWordEdge }

    let program: [Step]
    let start: Int

    /// - Returns: nil if it is malformed, or larger than is served.
    package init?(_ text: String) {
        var parser = RegexParser(text)
        guard let tree = parser.parse() else { return nil }
        var builder = RegexBuilder()
        builder.program = [.end]
        guard let start = builder.add(tree, before: 0) else { return nil }
        (program, self.start) = (builder.program, start)
    }

    /// Whether it matches the whole text.
    package func matches(_ text: String) -> Bool {
        let scalars = Array(text.unicodeScalars)
        var marks = Array(repeating: -1, count: program.count)
        var current: [Int] = []
        follow(start, at: 0, in: scalars, &marks, &current)
        for (position, scalar) in scalars.enumerated() {
            var next: [Int] = []
            for state in current {
                guard case .scalar(let set, let target) = program[state], set.contains(scalar)
                else { continue }
                follow(target, at: position + 1, in: scalars, &marks, &next)
            }
            guard !next.isEmpty else { return false }
            current = next
        }
        return current.contains { if case .end = program[$0] { true } else { false } }
    }

    /// All states that are reached from one without a further scalar.
    func follow(
        _ first: Int, at position: Int, in scalars: [Unicode.Scalar], _ marks: inout [Int],
        _ states: inout [Int]
    ) {
        var open = [first]
        while let state = open.popLast() {
            guard marks[state] != position else { continue }
            marks[state] = position
            switch program[state] {
            case .split(let a, let b): open += [b, a]
            case .check(let anchor, let next):
                if anchor.holds(at: position, in: scalars) { open.append(next) }
            case .save(_, let next): open.append(next)
            case .scalar, .end: states.append(state)
            }
        }
    }
}

extension LinearRegex.Anchor {
    func holds(at position: Int, in scalars: [Unicode.Scalar]) -> Bool {
        func isWord(_ index: Int) -> Bool {
            scalars.indices.contains(index) && ScalarSet.word.contains(scalars[index])
        }
        switch self {
        case .start: return position == 0
        case .end: return position == scalars.count
        case .wordEdge: return isWord(position - 1) != isWord(position)
        case .noWordEdge: return isWord(position - 1) == isWord(position)
        }
    }
}

/// Characters that a place of an expression lets through.
struct ScalarSet: Sendable {
    var ranges: [ClosedRange<UInt32>] = []
    var isNegated = false
    var ignoresCase = false

    init(_ ranges: [ClosedRange<UInt32>], isNegated: Bool = false) {
        (self.ranges, self.isNegated) = (ranges, isNegated)
    }

    init(_ scalar: Unicode.Scalar) { ranges = [scalar.value...scalar.value] }

    static let digit = ScalarSet([0x30...0x39])
    static let word = ScalarSet([0x30...0x39, 0x41...0x5A, 0x5F...0x5F, 0x61...0x7A])
    static let space = ScalarSet([0x09...0x0A, 0x0C...0x0D, 0x20...0x20])
    static let any = ScalarSet([0...0x10FFFF])
    static let notNewline = ScalarSet([0x0A...0x0A], isNegated: true)

    /// The same set without a negation.
    var positive: [ClosedRange<UInt32>] {
        guard isNegated else { return ranges }
        var next: UInt32 = 0
        var rest: [ClosedRange<UInt32>] = []
        for range in ranges.sorted(by: { $0.lowerBound < $1.lowerBound }) {
            if range.lowerBound > next { rest.append(next...(range.lowerBound - 1)) }
            next = max(next, range.upperBound + 1)
        }
        if next <= 0x10FFFF { rest.append(next...0x10FFFF) }
        return rest
    }

    func contains(_ scalar: Unicode.Scalar) -> Bool {
        let isIn =
            has(scalar.value)
            || ignoresCase
                && (scalar.properties.lowercaseMapping.unicodeScalars.first.map { has($0.value) }
                    ?? false
                    || scalar.properties.uppercaseMapping.unicodeScalars.first.map {
                        has($0.value)
                    } ?? false)
        return isIn != isNegated
    }

    private func has(_ value: UInt32) -> Bool { ranges.contains { $0.contains(value) } }
}

/// An expression as it is written.
indirect enum RegexTree {
    case set(ScalarSet)
    case anchor(LinearRegex.Anchor)
    case sequence([RegexTree])
    case choice([RegexTree])
    /// A nil maximum is none.
    case repeated(RegexTree, least: Int, most: Int?, isLazy: Bool)
    /// A capture group with its number.
    case group(RegexTree, Int)
}

/// Makes a program of an expression, from its end to its beginning.
struct RegexBuilder {
    var program: [LinearRegex.Step] = []
    /// States that an expression may have: repetitions of repetitions multiply.
    static let statesMax = 2_000
    /// Parts gone through, each as often as it is repeated, and the ranges of their sets: both
    /// multiply without adding a state.
    private var size = 0
    private static let sizeMax = 40_000

    private mutating func add(_ step: LinearRegex.Step) -> Int? {
        guard program.count < Self.statesMax else { return nil }
        program.append(step)
        return program.count - 1
    }

    /// - Returns: where the part begins that goes on at `next`; nil if the program gets too large.
    mutating func add(_ tree: RegexTree, before next: Int) -> Int? {
        size += 1
        if case .set(let set) = tree { size += set.ranges.count }
        guard size <= Self.sizeMax else { return nil }
        switch tree {
        case .set(let set): return add(.scalar(set, next: next))
        case .anchor(let anchor): return add(.check(anchor, next: next))
        case .sequence(let parts):
            var start = next
            for part in parts.reversed() {
                guard let place = add(part, before: start) else { return nil }
                start = place
            }
            return start
        case .choice(let parts):
            var start: Int?
            for part in parts.reversed() {
                guard let place = add(part, before: next) else { return nil }
                start = start.map { add(.split(place, $0)) } ?? place
                if start == nil { return nil }
            }
            return start ?? next
        case .repeated(let part, let least, let most, let isLazy):
            return addRepeated(part, least, most, isLazy: isLazy, before: next)
        case .group(let part, let number):
            guard let close = add(.save(2 * number + 1, next: next)),
                let body = add(part, before: close)
            else { return nil }
            return add(.save(2 * number, next: body))
        }
    }

    private mutating func addRepeated(
        _ part: RegexTree, _ least: Int, _ most: Int?, isLazy: Bool, before next: Int
    ) -> Int? {
        // The first branch of a split has priority.
        func repeatOrLeave(_ place: Int) -> LinearRegex.Step {
            isLazy ? .split(next, place) : .split(place, next)
        }
        var start = next
        if let most {
            for _ in least..<max(least, most) {
                guard let place = add(part, before: start), let split = add(repeatOrLeave(place))
                else { return nil }
                start = split
            }
        } else {
            guard let loop = add(.split(next, next)), let place = add(part, before: loop) else {
                return nil
            }
            program[loop] = repeatOrLeave(place)
            start = loop
        }
        for _ in 0..<least {
            guard let place = add(part, before: start) else { return nil }
            start = place
        }
        return start
    }
}
