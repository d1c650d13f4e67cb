internal import MillraceStreamCore
internal import SQLLanguage
internal import SQLValues
internal import SparkWire

/// Decides whether and how a batch query uses the executors of its job.
struct BatchSpread {
    /// Without Python functions, the driver runs a query with fewer pieces of input alone.
    private static let splitsMin = 16

    let query: QuerySpread
    let order: RowOrder.Need
    /// Whether every process can write its own rows.
    let isWriting: Bool
    let route: WriteRoute?

    /// Divides the sources if that is so.
    /// - Parameter bytes: The size of all input.
    func isWorthwhile(
        for compiled: CompiledQuery, _ sources: inout [RowFeed.Source], bytes: Int
    ) throws -> Bool {
        let resources = compiled.query.settings.resources
        let least = Self.splitsMin * resources.splitBytes
        let sizes = try sources.map { try $0.byteCount() }
        let readsStore = zip(sources, sizes).contains { $0.isShared && $1 == nil }
        // Receiving a row costs the driver about as much as reading it from a file.
        let savesWork =
            isWriting || compiled.hasShuffle || compiled.hasFilter || !compiled.sources.isEmpty
        guard bytes > compiled.smallBytes,
            compiled.callsPython || readsStore || bytes > least && savesWork
        else { return false }

        let splitSizes = SplitSizes(
            resources, lanes: query.laneCount(resources), callsPython: compiled.callsPython)
        var ofTopics = bytes
        var ofSplits = 0
        var ofDriver = 0
        for index in sources.indices {
            try sources[index].divide(splitSizes)
            let size = sizes[index] ?? resources.splitBytes
            let plan = sources[index].division?.plan
            ofTopics -= size
            ofSplits += plan?.byteCount ?? 0
            ofDriver += plan == nil ? size : 0
        }
        return compiled.callsPython || ofTopics + ofSplits > max(least, ofDriver)
    }

    /// Whether each process reads one consecutive part of the input. The files of the processes
    /// then have the order of that input.
    func readsInRuns(_ compiled: CompiledQuery, _ sources: [RowFeed.Source]) -> Bool {
        isWriting && route == nil && !compiled.hasShuffle && compiled.sources.isEmpty
            && sources.count == 1
            && sources[0].division != nil
    }

    /// As in `BeginCommand`.
    func holdsFrom(_ compiled: CompiledQuery, _ sources: [RowFeed.Source]) -> Int? {
        guard isWriting else { return nil }
        // A retraction must meet the row that it removes.
        if compiled.hasShuffle || route != nil || readsInRuns(compiled, sources) { return 0 }
        // The rows of a table can be sorted, and only the driver gets them in that order.
        return sources.isEmpty ? compiled.smallBytes : nil
    }
}

extension CompiledQuery {
    fileprivate var hasFilter: Bool {
        PlanGraph(query.outputs.map(\.relation)).relations.contains {
            if case .filter = $0.kind { true } else { false }
        }
    }
}
