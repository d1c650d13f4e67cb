internal import MillraceStreams
internal import SQLEngine

/// Compares the expressions of states that keep their functions and types. Values are stored by
/// position, so an expression must not take the place of another one.
struct StateEdits {
    /// Whether an expression may read other columns than before.
    let acceptsOtherColumns: Bool
    /// The accepted edits, for people.
    private(set) var changes: [String] = []
    private(set) var problems: [String] = []

    mutating func compare(_ old: Manifest.State, _ new: Manifest.State) {
        guard old.parameters != new.parameters else { return }

        // Only a join stores its input. The others have keys and aggregates.
        let lists = zip(
            StateExpression.lists(in: old.parameters), StateExpression.lists(in: new.parameters))
        for (before, after) in lists.prefix(old.kind == "join" ? .max : 2) {
            compare(before, after)
        }
    }

    mutating func compare(_ old: StateInputs, _ new: StateInputs) {
        if let operators = new.reordered(since: old) {
            problems.append(
                "the \(operators) have another order, so each would get the state of another")
        }
        for (before, after) in zip(old.pandasKeys, new.pandasKeys) {
            compare(before.map { StateExpression($0) }, after.map { StateExpression($0) })
        }
    }

    private mutating func compare(_ old: [StateExpression], _ new: [StateExpression]) {
        let move =
            old.map(\.text).firstMove(to: new.map(\.text))
            ?? old.map(\.operands).firstMove(to: new.map(\.operands))
        if let move {
            problems.append(
                "\(old[move.from].text) has moved from position \(move.from + 1) to "
                    + "\(move.to + 1), where it would get the state of another expression; keep "
                    + "the order, and reorder the result with select")
            return
        }

        for (before, after) in zip(old, new) where before.text != after.text {
            if acceptsOtherColumns || after.readsTheColumns(of: before) {
                changes.append("\(after.text) continues the stored values of \(before.text)")
            } else {
                problems.append(
                    "\(after.text) would get the state of \(before.text); if the input only has a "
                        + "new name, set \(StreamingSettings.renamedInputsKey)=true")
            }
        }
    }
}
