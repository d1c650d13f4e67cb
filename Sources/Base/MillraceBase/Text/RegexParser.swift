/// Reads an expression in RE2's syntax.
struct RegexParser {
    private let text: [Unicode.Scalar]
    private var position = 0
    private var ignoresCase = false
    private var dotIsAll = false
    private var depth = 0
    private let captures: Bool
    /// The name of each capture group, from group 1; empty for a group without a name.
    private(set) var groupNames: [String] = []

    /// Groups within groups, since each costs a call.
    private static let depthMax = 100
    /// As RE2 has it.
    private static let repetitionsMax = 1_000

    /// - Parameter captures: whether the tree includes capture groups.
    init(_ text: String, captures: Bool = false) {
        (self.text, self.captures) = (Array(text.unicodeScalars), captures)
    }

    private var next: Unicode.Scalar? { position < text.count ? text[position] : nil }

    private mutating func take() -> Unicode.Scalar? {
        guard let scalar = next else { return nil }
        position += 1
        return scalar
    }

    private mutating func takes(_ expected: String) -> Bool {
        let scalars = Array(expected.unicodeScalars)
        guard text[position...].starts(with: scalars) else { return false }
        position += scalars.count
        return true
    }

    /// - Returns: nil if it is malformed.
    mutating func parse() -> RegexTree? {
        let tree = choice()
        return position == text.count ? tree : nil
    }

    private mutating func choice() -> RegexTree? {
        var parts: [RegexTree] = []
        repeat {
            guard let part = sequence() else { return nil }
            parts.append(part)
        } while takes("|")
        return parts.count == 1 ? parts[0] : .choice(parts)
    }

    private mutating func sequence() -> RegexTree? {
        var parts: [RegexTree] = []
        while let scalar = next, scalar != "|", scalar != ")" {
            guard let part = atom(), let repeated = repetition(of: part) else { return nil }
            parts.append(repeated)
        }
        return .sequence(parts)
    }

    private mutating func repetition(of part: RegexTree) -> RegexTree? {
        let bounds: (Int, Int?)
        if takes("*") {
            bounds = (0, nil)
        } else if takes("+") {
            bounds = (1, nil)
        } else if takes("?") {
            bounds = (0, 1)
        } else if next == "{", let found = counts() {
            bounds = found
        } else {
            return part
        }
        let isLazy = takes("?")
        guard bounds.0 <= Self.repetitionsMax, (bounds.1 ?? 0) <= Self.repetitionsMax,
            bounds.0 <= bounds.1 ?? .max, next != "*", next != "+", next != "?"
        else { return nil }
        return .repeated(part, least: bounds.0, most: bounds.1, isLazy: isLazy)
    }

    /// `{n}`, `{n,}`, `{n,m}`; anything else stands for itself.
    private mutating func counts() -> (Int, Int?)? {
        let start = position
        position += 1
        if let least = number() {
            if takes("}") { return (least, least) }
            if takes(",") {
                if takes("}") { return (least, nil) }
                if let most = number(), takes("}") { return (least, most) }
            }
        }
        position = start
        return nil
    }

    private mutating func number() -> Int? {
        var value: Int?
        while let scalar = next, ("0"..."9").contains(scalar) {
            position += 1
            value = min(1_000_000, (value ?? 0) * 10 + Int(scalar.value - 0x30))
        }
        return value
    }

    private mutating func atom() -> RegexTree? {
        guard let scalar = take() else { return nil }
        switch scalar {
        case "(": return group()
        case "[": return set().map { .set($0) }
        case ".": return .set(dotIsAll ? .any : .notNewline)
        case "^": return .anchor(.start)
        case "$": return .anchor(.end)
        case "*", "+", "?": return nil
        case "\\":
            switch next {
            case "A": position += 1; return .anchor(.start)
            case "z": position += 1; return .anchor(.end)
            case "b": position += 1; return .anchor(.wordEdge)
            case "B": position += 1; return .anchor(.noWordEdge)
            default: return escaped().map { .set(cased($0)) }
            }
        default: return .set(cased(ScalarSet(scalar)))
        }
    }

    private func cased(_ set: ScalarSet) -> ScalarSet {
        var set = set
        set.ignoresCase = ignoresCase
        return set
    }

    private mutating func group() -> RegexTree? {
        guard depth < Self.depthMax else { return nil }
        let flags = (ignoresCase, dotIsAll)
        var name: String? = ""
        if takes("?P<") || takes("?<") {
            while let scalar = take(), scalar != ">" {
                guard ScalarSet.word.contains(scalar) else { return nil }
                name?.unicodeScalars.append(scalar)
            }
        } else if takes("?") {
            name = nil
            var isOn = true
            reading: while let flag = take() {
                switch flag {
                case "i": ignoresCase = isOn
                case "s": dotIsAll = isOn
                case "-": isOn = false
                case ":": break reading
                case ")": return .sequence([])  // they hold for the rest of the group
                default: return nil
                }
            }
        }
        depth += 1
        defer {
            depth -= 1
            (ignoresCase, dotIsAll) = flags
        }
        if let name { groupNames.append(name) }
        let number = groupNames.count
        guard let inner = choice(), takes(")") else { return nil }
        return captures && name != nil ? .group(inner, number) : inner
    }

    /// What follows a backslash and stands for characters.
    private mutating func escaped() -> ScalarSet? {
        guard let scalar = take() else { return nil }
        switch scalar {
        case "d": return .digit
        case "w": return .word
        case "s": return .space
        case "D": return ScalarSet(ScalarSet.digit.ranges, isNegated: true)
        case "W": return ScalarSet(ScalarSet.word.ranges, isNegated: true)
        case "S": return ScalarSet(ScalarSet.space.ranges, isNegated: true)
        case "t": return ScalarSet("\t")
        case "n": return ScalarSet("\n")
        case "r": return ScalarSet("\r")
        case "f": return ScalarSet("\u{0C}")
        case "v": return ScalarSet("\u{0B}")
        default:
            let isPlain = ScalarSet.word.contains(scalar) && scalar != "_"
            return isPlain ? nil : ScalarSet(scalar)
        }
    }

    /// What stands between brackets.
    private mutating func set() -> ScalarSet? {
        let isNegated = takes("^")
        var ranges: [ClosedRange<UInt32>] = []
        var isFirst = true
        while isFirst || next != "]" {
            isFirst = false
            guard let one = member() else { return nil }
            let low = one.ranges.first?.lowerBound ?? 0
            let isSingle = one.ranges.count == 1 && one.ranges[0].count == 1 && !one.isNegated
            guard isSingle, next == "-", position + 1 < text.count, text[position + 1] != "]"
            else {
                ranges += one.positive
                continue
            }
            position += 1
            guard let end = member(), end.ranges.count == 1, end.ranges[0].count == 1,
                !end.isNegated, let high = end.ranges.first?.upperBound, low <= high
            else { return nil }
            ranges.append(low...high)
        }
        position += 1
        return cased(ScalarSet(ranges, isNegated: isNegated))
    }

    private static let named: [(String, ScalarSet)] = [
        ("[:alnum:]", ScalarSet([0x30...0x39, 0x41...0x5A, 0x61...0x7A])),
        ("[:alpha:]", ScalarSet([0x41...0x5A, 0x61...0x7A])),
        ("[:digit:]", .digit), ("[:lower:]", ScalarSet([0x61...0x7A])),
        ("[:upper:]", ScalarSet([0x41...0x5A])),
        ("[:space:]", ScalarSet([0x09...0x0D, 0x20...0x20])),
        ("[:word:]", .word),
        ("[:punct:]", ScalarSet([0x21...0x2F, 0x3A...0x40, 0x5B...0x60, 0x7B...0x7E])),
        ("[:xdigit:]", ScalarSet([0x30...0x39, 0x41...0x46, 0x61...0x66])),
    ]

    private mutating func member() -> ScalarSet? {
        for (name, set) in Self.named where takes(name) { return set }
        guard let scalar = take() else { return nil }
        return scalar == "\\" ? escaped() : ScalarSet(scalar)
    }
}
