internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// Describes the state in a checkpoint. This is a stored format.
struct QueryClaim: StatusRecord, Equatable {
    var version = Checkpoint.formatVersion
    /// The number of lanes, and of partitions of the state topic.
    var lanes: Int32
    var manifest: Manifest
    /// The layouts of states, by name; nil if they are not known.
    var layouts: [String: String]?
    /// `spark.sql.ansi.enabled` in the last run. Nil means true.
    var isANSI: Bool?
    /// The id of the state topic, if the query has state and the cluster gives topics ids.
    var stateTopicID: String?
    /// The generation of the state topic; nil until the first rescale.
    var generation: Int?
    /// Nil if they are not known.
    var inputs: StateInputs?
    /// The fingerprint of the plan before the last edit of its state, which a rollback returns to.
    var formerPlan: String?
    /// Nil unless the query belongs to a job and has no location.
    var owner: QueryOwner?
    /// As in `QueryPlan`.
    var watermarkStreams: [Int]?
    /// Set if the query has taken over a checkpoint of Apache Spark.
    var sparkOrigin: SparkOrigin?
    /// Those of the last run. Nil in a claim that needs `migratedPins`.
    var pins: Pins?
    /// Only `Migrations/` uses these two.
    var isReleased: Bool?
    var hasDriverTimes: Bool?

    /// How a plan continues from stored state.
    struct Continuation {
        var claim: QueryClaim
        /// What happens to the state, for people.
        var changes: [String]
        var compatibility: Compatibility

        var dropsState: Bool { !compatibility.options.dropped.isEmpty }
    }

    init(_ query: CompiledQuery, lanes: Int32, at location: CheckpointLocation) {
        self.lanes = lanes
        manifest = Manifest(query.plan)
        layouts = query.layouts
        isANSI = query.isANSI
        inputs = StateInputs(query.query)
        owner = location.owner
        watermarkStreams = query.query.watermarkStreams
        pins = Pins(of: query.query.settings)
        describePinsToPreviousRelease()
    }

    var hasState: Bool { !manifest.states.isEmpty }

    /// Continues from this state by the rules of `job upgrade` and of `StateEdits`. State keeps its
    /// number of lanes until it is copied.
    func continued(
        by query: CompiledQuery, lanes wanted: Int32, at location: CheckpointLocation,
        settings: StreamingSettings
    ) throws(SparkError) -> Continuation {
        var next = QueryClaim(query, lanes: hasState ? lanes : wanted, at: location)
        next.stateTopicID = stateTopicID
        next.generation = generation
        next.sparkOrigin = sparkOrigin
        next.formerPlan = next.manifest.plan == manifest.plan ? formerPlan : manifest.plan
        let isRollback = next.manifest.plan == formerPlan

        // A sort keeps nothing between triggers, so it may be removed.
        var manifest = manifest
        manifest.states.removeAll { $0.kind == "sort" }

        var edits = StateEdits(acceptsOtherColumns: isRollback || settings.acceptsRenamedInputs)
        for (index, state) in manifest.states.enumerated() {
            guard let layout = layouts?[state.name], layout == query.layouts[state.name],
                let new = next.manifest[state.name]
            else { continue }
            edits.compare(state, new)
            manifest.states[index].parameters = new.parameters
        }
        if let inputs, let new = next.inputs { edits.compare(inputs, new) }
        if let problem = edits.problems.first { throw refusal([problem], at: location) }

        var options = UpgradeOptions()
        if isRollback {
            options.dropped = manifest.states.map(\.name).filter { next.manifest[$0] == nil }
        }
        let undone = options.dropped
        options.dropped += displacedWatermarks(by: next).filter { !undone.contains($0) }

        let stored = JobClaim(plan: manifest.plan, stateID: nil, lanes: lanes, manifest: manifest)
        let compatibility: Compatibility
        do {
            compatibility = try Compatibility(of: query.plan, next.manifest, with: stored, options)
        } catch { throw refusal(error.problems, at: location) }

        let added = next.manifest.states.filter { $0.kind != "sort" && manifest[$0.name] == nil }
        let changes =
            edits.changes + added.map { "new state starts empty: \($0.name)" }
            + undone.map { "the state that the last edit added is deleted: \($0)" }
        return Continuation(claim: next, changes: changes, compatibility: compatibility)
    }

    /// The watermark states that could pass to another stream, because an edited filter has changed
    /// how many states a stream has. The query's watermark is in its log, so they can start empty.
    private func displacedWatermarks(by next: QueryClaim) -> [String] {
        let names = manifest.states.filter { $0.kind == "watermark" }.map(\.name)
        let streams = next.watermarkStreams ?? []
        guard let old = watermarkStreams else {
            return streams.count > names.count && Set(streams).count < streams.count ? names : []
        }
        return Set(old).isSubset(of: streams) && !streams.starts(with: old) ? names : []
    }

    private func refusal(_ problems: [String], at location: CheckpointLocation) -> SparkError {
        // The advice of `Compatibility` is about commands for jobs, and a job's status has room
        // only for short descriptions.
        let causes = problems.map {
            $0.prefix(upTo: $0.firstMatch(of: /; (undo|run `)/)?.range.lowerBound ?? $0.endIndex)
                .replacing("this build", with: "the new query")
                .replacing(/(calls=\[.*?\]) input=\[.*?\]'/) { "\($0.1)'" }
                .replacing(/FROM_JSON\(BINARY TO STRING\((\w+)\), \[\]\)/) { $0.1 }
        }
        let upgrade =
            layouts == nil
            ? ". The checkpoint does not describe its states yet, so run the unchanged query once "
                + "before an edit that keeps the types of the state" : ""
        return SparkError(
            .analysis,
            "[STATE_STORE_SCHEMA_NOT_COMPATIBLE] the query has changed and cannot continue from "
                + "the checkpoint \(location.name): \(causes.joined(separator: "; ")). Undo the "
                + "change, or to start over, \(location.howToStartOver)\(upgrade)")
    }

    func stateTopics(at location: CheckpointLocation) -> JobTopics {
        JobTopics(location.topics.job, generation: generation ?? 0)
    }
}
