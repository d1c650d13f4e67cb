/// Remembers the pairs of types that a compatibility check has compared, and bounds its work.
final class PairMemo<Key: Hashable> {
    private var results: [Key: [String]] = [:]
    private var steps = 500_000
    private var depth = 0

    /// Counts work. Once this returns false, the check must finish quickly.
    func spend(_ count: Int = 1) -> Bool {
        steps -= count
        return steps >= 0
    }

    /// Compares a pair once. A pair that recurs within itself counts as compatible there.
    func problems(_ key: Key, _ compare: () -> [String]) -> [String] {
        if depth > 4 * ParsedSchema.depthMax { steps = 0 }
        guard spend() else { return [] }
        if let known = results[key] { return known }
        results[key] = []
        depth += 1
        let found = Array(compare().prefix(ParsedSchema.problemsMax))
        depth -= 1
        results[key] = found
        return found
    }

    /// The result of the whole check.
    func verdict(_ problems: [String]) -> [String] {
        steps >= 0 ? problems : ["the schemas are too complex to compare; use the level NONE"]
    }
}
