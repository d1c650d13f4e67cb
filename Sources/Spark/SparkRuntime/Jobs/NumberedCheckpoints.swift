internal import SparkWire

/// Assigns the checkpoints `#1`, `#2` and so on to a job's queries that have no location.
///
/// Queries start one at a time, so each choice is made without knowing the later ones. The check of
/// an upgrade sees them all before any checkpoint is changed. This type does no I/O.
struct NumberedCheckpoints: Sendable {
    /// The owners before this run, by number.
    let stored: [Int: QueryOwner]
    /// The checkpoints whose claims have no owner, with the names of their queries.
    let ownerless: [Int: String?]
    /// The owners in this run.
    private(set) var taken: [Int: QueryOwner] = [:]

    /// Chooses the checkpoint of a query.
    /// - Parameter hasEnded: Whether the query that has a number in this run has ended.
    mutating func assign(
        _ query: QueryOwner, isCheck: Bool, hasEnded: (Int) -> Bool
    ) throws(SparkError) -> Int {
        let earlierStarts = numbers(in: taken) {
            $0.hasIdentity(of: query) && $0.plan == query.plan
        }
        if let number = earlierStarts.first(where: hasEnded) { return number }

        var found = try sameIdentity(as: query)
        if found == nil { found = try changedIdentity(query) }
        if found == nil { found = try ownerlessNumber(for: query, isCheck: isCheck) }
        let number = found ?? unusedNumber

        var owner = query
        if let old = stored[number] {
            owner.isEdited = old.program == query.program ? old.isEdited : old.plan != query.plan
            owner.remember(old)
        }
        taken[number] = owner
        return number
    }

    /// Gives a query the checkpoint that its `checkpointLocation` names.
    mutating func take(_ number: Int, for query: QueryOwner) throws(SparkError) {
        if let other = taken[number], !other.hasIdentity(of: query) {
            throw Self.ambiguity(of: other, among: [number])
        }
        taken[number] = query
        if let old = stored[number] { taken[number]?.remember(old) }
    }

    /// The checkpoints of the running version that no query of a check has taken.
    /// - Throws: if a query that starts empty may be an edited form of one of their owners.
    func abandoned() throws(SparkError) -> [(number: Int, name: String?)] {
        let latest = stored.values.map(\.submitted).max()
        let left = free { $0.submitted == latest }

        for (number, query) in taken.sorted(by: { $0.key < $1.key }) where isNew(number) {
            let similar = left.filter {
                stored[$0]?.sources == query.sources || stored[$0]?.sink == query.sink
            }
            if !similar.isEmpty { throw Self.ambiguity(of: query, among: similar) }
        }
        return left.map { ($0, stored[$0]?.name) }
    }

    // MARK: The rules

    private func sameIdentity(as query: QueryOwner) throws(SparkError) -> Int? {
        let candidates = free { $0.hasIdentity(of: query) }
        let unchanged = candidates.filter { stored[$0]?.plan == query.plan }

        // The same code starts its queries in the same order, even if their plans have the time.
        let own = (unchanged.isEmpty ? candidates : unchanged).first {
            stored[$0]?.program == query.program
        }
        if unchanged.count == 1 { return unchanged[0] }
        if let own, !unchanged.isEmpty { return own }

        // An earlier query of this run may have been mistaken for this one.
        let disputed = numbers(in: taken) { $0.hasIdentity(of: query) }.filter { number in
            guard let old = stored[number], let other = taken[number] else { return false }
            guard old.plan == query.plan else { return candidates.isEmpty && other.isEdited }
            return other.plan != query.plan || old.program != query.program
        }
        guard disputed.isEmpty else { throw Self.ambiguity(of: query, among: disputed) }
        guard own == nil, !candidates.isEmpty else { return own }

        let latest = stored.values.map(\.submitted).filter { $0 != query.submitted }.max() ?? 0
        var edited = candidates.filter { query.name != nil || stored[$0]?.submitted ?? 0 >= latest }
        if edited.count > 1 { edited.removeAll { stored[$0]?.states != query.states } }
        guard edited.count == 1, unchanged.isEmpty else {
            throw Self.ambiguity(of: query, among: candidates)
        }
        return edited[0]
    }

    /// Continues a query that has only gained a name, or whose name or sink the unchanged program
    /// generates, as from the date.
    private func changedIdentity(_ query: QueryOwner) throws(SparkError) -> Int? {
        let lost = numbers(in: stored) { $0.hasIdentity(of: query) }.filter {
            taken[$0]?.hasIdentity(of: query) == false
        }
        guard lost.isEmpty else { throw Self.ambiguity(of: query, among: lost) }

        let equal = free { $0.sources == query.sources && $0.plan == query.plan }
        let renamed = equal.filter { stored[$0]?.sink == query.sink }
        if renamed.count == 1, stored[renamed[0]]?.name == nil { return renamed[0] }

        let own = (stored.count == 1 ? equal : renamed).first {
            stored[$0]?.program == query.program
        }
        guard own != nil || renamed.isEmpty else { throw Self.ambiguity(of: query, among: renamed) }
        return own
    }

    // MARK: Lookups

    /// Whether a program has not run yet, and could take the checkpoint of an unnamed query.
    func needsCheck(of program: String) -> Bool {
        stored.values.contains { $0.name == nil }
            && stored.values.allSatisfy { $0.program != program }
    }

    func hasOwner(like query: QueryOwner) -> Bool {
        stored.values.contains { $0.hasIdentity(of: query) }
    }

    private func isNew(_ number: Int) -> Bool {
        stored[number] == nil && !ownerless.keys.contains(number)
    }

    private var unusedNumber: Int { (1...).first { isNew($0) && taken[$0] == nil } ?? 1 }

    private func numbers(in owners: [Int: QueryOwner], where test: (QueryOwner) -> Bool) -> [Int] {
        owners.filter { test($0.value) }.keys.sorted()
    }

    private func free(where test: (QueryOwner) -> Bool) -> [Int] {
        numbers(in: stored, where: test).filter { taken[$0] == nil }
    }

    static func ambiguity(of query: QueryOwner, among numbers: [Int]) -> SparkError {
        let subject = query.name.map { "query \($0)" } ?? "a query without a name"
        let names = numbers.map { "#\($0)" }
        return SparkError(
            .analysis,
            "[AMBIGUOUS_CHECKPOINT] cannot tell whether \(subject) is new or continues the "
                + "checkpoint \(names.joined(separator: " or ")). Set "
                + "option(\"checkpointLocation\", \"\(names[0])\") on the query that continues "
                + "\(names[0]), and any other location on a new query")
    }
}
