/// A regular expression with capture groups, in the syntax of `LinearRegex`.
///
/// It prefers matches as Java and Perl do. A search backtracks, but visits each pair of state and
/// position at most once, and it stops when the caller's budget of steps is spent.
package struct CapturingRegex: Sendable {
    /// The budget was spent before the search ended.
    package struct BudgetSpent: Error {}

    /// The range of each group, or nil for a group that took no part. Group 0 is the whole match.
    package typealias Match = [Range<Int>?]

    private enum Task {
        case visit(state: Int, position: Int)
        case restore(slot: Int, value: Int)
    }

    private let program: [LinearRegex.Step]
    private let start: Int
    /// The name of each group, from group 1; empty for a group without a name.
    package let groupNames: [String]

    /// Returns nil if the expression is malformed, unsupported or too large.
    package init?(_ text: String) {
        var parser = RegexParser(text, captures: true)
        guard let tree = parser.parse() else { return nil }
        var builder = RegexBuilder()
        builder.program = [.end]
        guard let start = builder.add(.group(tree, 0), before: 0) else { return nil }
        (program, self.start, groupNames) = (builder.program, start, parser.groupNames)
    }

    /// Finds the leftmost match at or after `first`.
    /// - Parameter whole: whether the match must extend from `first` to the end of the text.
    package func match(
        in text: [Unicode.Scalar], from first: Int = 0, whole: Bool = false, budget: inout Int
    ) throws(BudgetSpent) -> Match? {
        guard first <= text.count else { return nil }
        let words = program.count * (text.count + 1) / 64 + 1
        budget -= words
        guard budget >= 0 else { throw BudgetSpent() }
        var visited = [UInt64](repeating: 0, count: words)
        var slots = [Int](repeating: -1, count: 2 * groupNames.count + 2)
        var tasks = (first...(whole ? first : text.count)).reversed().map {
            Task.visit(state: start, position: $0)
        }
        budget -= tasks.count
        while let task = tasks.popLast() {
            budget -= 1
            guard budget >= 0 else { throw BudgetSpent() }
            switch task {
            case .restore(let slot, let value): slots[slot] = value
            case .visit(let state, let position):
                let (word, bit) = (position * program.count + state)
                    .quotientAndRemainder(dividingBy: 64)
                guard visited[word] & 1 << bit == 0 else { continue }
                visited[word] |= 1 << bit
                if case .end = program[state], !whole || position == text.count {
                    return stride(from: 0, to: slots.count, by: 2).map {
                        slots[$0] >= 0 && slots[$0] <= slots[$0 + 1]
                            ? slots[$0]..<slots[$0 + 1] : nil
                    }
                }
                follow(program[state], at: position, in: text, &slots, &tasks)
            }
        }
        return nil
    }

    private func follow(
        _ step: LinearRegex.Step, at position: Int, in text: [Unicode.Scalar],
        _ slots: inout [Int], _ tasks: inout [Task]
    ) {
        switch step {
        case .scalar(let set, let next):
            guard position < text.count, set.contains(text[position]) else { return }
            tasks.append(.visit(state: next, position: position + 1))
        case .split(let preferred, let other):
            tasks.append(.visit(state: other, position: position))
            tasks.append(.visit(state: preferred, position: position))
        case .check(let anchor, let next):
            guard anchor.holds(at: position, in: text) else { return }
            tasks.append(.visit(state: next, position: position))
        case .save(let slot, let next):
            tasks.append(.restore(slot: slot, value: slots[slot]))
            slots[slot] = position
            tasks.append(.visit(state: next, position: position))
        case .end: break
        }
    }
}
