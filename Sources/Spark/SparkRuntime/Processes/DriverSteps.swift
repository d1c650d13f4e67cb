internal import MillraceStreamCore
internal import QueryHost
internal import SQLEngine
internal import SQLLanguage
internal import SparkWire

/// Measures the steps for which the executors of a job wait, and logs the one that holds the job
/// back. The worker repeats that line in its report, so it names no path, table or topic.
package enum DriverSteps {
    /// Work that only the driver does.
    package enum Step {
        /// With the description of a progress report.
        case source(String), sink(String)
        case input, sort, query

        /// The step of a batch query, if there is one.
        init?(of relations: [Relation], reading scans: [RowFeed.Source], in lanes: QueryLanes) {
            guard DriverSteps.isMeasuring else { return nil }
            func bytes(isDivided: Bool) -> Int {
                scans.filter { ($0.division != nil || $0.isShared) == isDivided }
                    .sum { (try? $0.byteCount()) ?? 1 }
            }
            let sorts = relations.contains {
                if case .sort(let keys, nil, _) = $0.kind { !keys.isEmpty } else { false }
            }
            if lanes.compiled.sources.isEmpty, lanes.group?.callsPython != true,
                bytes(isDivided: false) > bytes(isDivided: true)
            {
                self = .input
            } else if lanes.group == nil {
                self = .query
            } else if sorts {
                self = .sort
            } else {
                return nil
            }
        }

        var text: String {
            let sharing = "; for files, use a bucket or spark.millrace.sharedPaths"
            func text(_ role: String, _ description: String, _ limit: String) -> String {
                // The name of a store's format is in the brackets.
                let kind = description.trimmingPrefix("PythonSink[").prefix(while: \.isLetter)
                let hasPath = kind.hasPrefix("File") || description.contains("[/")
                return "the \(role) \(kind), which \(limit)" + (hasPath ? sharing : "")
            }
            return switch self {
            case .source(let name): text("source", name, "only the driver reads")
            case .sink(let name): text("sink", name, "runs only in the driver")
            case .input: "a query whose input only the driver reads" + sharing
            case .sort: "a query that sorts all its rows in one lane"
            case .query:
                "a query that runs only in the driver; see \"Cores and workers\" in the manual"
            }
        }
    }

    private struct State {
        var since: ContinuousClock.Instant
        var times: [String: Duration] = [:]
        var logged: String?
    }

    /// A step holds the job back if it takes this long, and a third of one period.
    private static let timeMin = Duration.seconds(2)
    private static let period = Duration.seconds(60)
    /// Nil unless this is the driver of several processes.
    private static let state = Monitor<State?>(nil)

    static var isMeasuring: Bool { state.read { $0 != nil } }

    static func start() { state.take { $0 = State(since: .now) } }

    package static func measure<Failure>(_ step: Step?, _ body: () throws(Failure) -> Void)
        throws(Failure)
    {
        let start = ContinuousClock.now
        try body()
        if let step { note(step, since: start) }
    }

    package static func note(_ step: Step, since start: ContinuousClock.Instant) {
        // Such a query is not worth dividing.
        if case .query = step, .now - start < Self.timeMin / 2 { return }
        let news = state.take { state -> String? in
            guard var own = state else { return nil }
            defer { state = own }
            if start > own.since + period { own = State(since: start, logged: own.logged) }
            own.times[step.text, default: .zero] += .now - start
            guard let (text, time) = own.times.max(by: { $0.value < $1.value }), text != own.logged,
                time >= max(timeMin, (.now - own.since) / 3)
            else { return nil }
            own.logged = text
            return text
        }
        if let news { Console.note("millrace: " + LaneStatus.bottleneckPrefix + news) }
    }
}
