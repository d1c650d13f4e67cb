extension LinearRegex {
    /// The texts that the expression matches as a whole. With many ASCII texts, this takes one
    /// table lookup per byte once the automaton is built.
    /// - Parameter stepsMax: limits the time and the memory spent on building the automaton.
    /// - Returns: nil if the limit is exceeded.
    package func filter(_ texts: some Sequence<String>, stepsMax: Int) -> [String]? {
        var automaton = RegexAutomaton(self)
        var matching: [String] = []
        for text in texts {
            if automaton.matches(text) { matching.append(text) }
            guard automaton.steps <= stepsMax else { return nil }
        }
        return matching
    }
}

/// A deterministic automaton for ASCII texts, built from a `LinearRegex` as the texts require.
private struct RegexAutomaton {
    private struct State: Hashable {
        /// The program's states after the last character, before splits and anchors are followed.
        let entries: [Int]
        /// A character that anchors treat like the last one; nil at the start of the text.
        let previous: Unicode.Scalar?
    }

    private let regex: LinearRegex
    private var states: [State] = []
    private var numbers: [State: Int32] = [:]
    /// A row for each state: the next state for each ASCII code, then 1 if the state accepts.
    private var table: [Int32] = []
    /// The work done so far, apart from table lookups, in visited states of the program.
    private(set) var steps = 0

    private static let endColumn = 128
    private static let rowLength = 129
    private static let unknown: Int32 = -1
    private static let dead: Int32 = -2
    /// Case folding looks up Unicode tables.
    private static let caseFoldingSteps = 8

    init(_ regex: LinearRegex) {
        self.regex = regex
        _ = number(of: State(entries: [regex.start], previous: nil))
    }

    mutating func matches(_ text: String) -> Bool {
        var state = 0
        for byte in text.utf8 {
            guard byte < 0x80 else {
                steps += text.utf8.count * regex.program.count
                return regex.matches(text)
            }
            let cell = state * Self.rowLength + Int(byte)
            if table[cell] == Self.unknown {
                let next = successor(of: states[state], on: Unicode.Scalar(byte))
                table[cell] = next
            }
            guard table[cell] != Self.dead else { return false }
            state = Int(table[cell])
        }
        let cell = state * Self.rowLength + Self.endColumn
        if table[cell] == Self.unknown {
            let accepts = reachable(from: states[state], before: nil).contains {
                if case .end = regex.program[$0] { true } else { false }
            }
            table[cell] = accepts ? 1 : 0
        }
        return table[cell] == 1
    }

    private mutating func successor(of state: State, on scalar: Unicode.Scalar) -> Int32 {
        var entries: Set<Int> = []
        for step in reachable(from: state, before: scalar) {
            guard case .scalar(let set, let next) = regex.program[step] else { continue }
            steps += set.ranges.count + (set.ignoresCase ? Self.caseFoldingSteps : 0)
            if set.contains(scalar) { entries.insert(next) }
        }
        guard !entries.isEmpty else { return Self.dead }
        let previous: Unicode.Scalar = ScalarSet.word.contains(scalar) ? "a" : "-"
        return number(of: State(entries: entries.sorted(), previous: previous))
    }

    /// - Parameter next: nil at the end of the text.
    private mutating func reachable(from state: State, before next: Unicode.Scalar?) -> [Int] {
        let context = [state.previous, next].compactMap { $0 }
        let position = state.previous == nil ? 0 : 1
        var marks = Array(repeating: -1, count: regex.program.count)
        var found: [Int] = []
        for entry in state.entries {
            regex.follow(entry, at: position, in: context, &marks, &found)
        }
        // Clearing and counting a mark takes a fraction of the time of a visit.
        steps += marks.count { $0 == position } + marks.count / 64
        return found
    }

    private mutating func number(of state: State) -> Int32 {
        if let number = numbers[state] { return number }
        let number = Int32(states.count)
        numbers[state] = number
        states.append(state)
        table += repeatElement(Self.unknown, count: Self.rowLength)
        steps += Self.rowLength
        return number
    }
}
