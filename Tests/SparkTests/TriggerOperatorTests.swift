import SQLLanguage
import SparkRuntime
import Testing

@Suite struct TriggerOperatorTests {
    /// Checks each trigger's rows on one lane, and on several with restarts between triggers; in
    /// memory and on disk.
    /// - Returns: the reports, which are equal in both runs.
    @discardableResult
    private func check(
        _ plan: QueryPlan, _ triggers: KeyValuePairs<String, String>, isOrdered: Bool = false,
        sourceLocation: SourceLocation = #_sourceLocation
    ) throws -> [TriggerReport] {
        var reports: [[TriggerReport]] = []
        for setup in TriggeredQuery.Setup.all {
            let query = try TriggeredQuery(plan, setup)
            for (input, expected) in triggers {
                let rows = try query.trigger(input)
                #expect(
                    (isOrdered ? rows : rows.sorted()).joined(separator: ", ") == expected,
                    "input '\(input)' on \(setup)", sourceLocation: sourceLocation)
                if setup.lanes > 1 { try query.restart() }
            }
            reports.append(query.reports)
        }
        // Only the memory depends on the setup.
        let counts = reports.map { run in
            run.flatMap(\.stateOperators).map { metrics in
                var counted = metrics
                counted.memoryBytes = 0
                return counted
            }
        }
        #expect(counts.allSatisfy { $0 == counts[0] }, "\(counts)", sourceLocation: sourceLocation)
        let watermarks = reports.map { $0.map(\.nextWatermark) }
        #expect(watermarks.allSatisfy { $0 == watermarks[0] }, sourceLocation: sourceLocation)
        return reports[0]
    }

    /// The total, updated, removed and dropped rows of the last operator in each trigger.
    private func metrics(_ reports: [TriggerReport]) -> [[Int]] {
        reports.map(\.stateOperators[0]).map {
            [$0.rowsTotal, $0.rowsUpdated, $0.rowsRemoved, $0.rowsDropped]
        }
    }

    private let windows = "SELECT window, count(*) FROM l GROUP BY window(ts, '10 seconds')"
    private let range = "l.k = r.k AND r.ts BETWEEN l.ts AND l.ts + INTERVAL 5 SECONDS"

    @Test func lateRowsAreJudgedByThePreviousWatermark() throws {
        let reports = try check(
            try TestStreams().plan(windows, .append),
            [
                "a 100, a 5, a 120, a -": "", "a 6": "0..10 2, 100..110 1", "a 7, a 109, a 110": "",
                "a 140": "", "": "110..120 1, 120..130 1",
            ])
        #expect(reports.map(\.needsAnotherTrigger) == [true, false, false, true, false])
        #expect(reports.map(\.nextWatermark) == [110_000, 110_000, 110_000, 130_000, 130_000])
    }

    @Test func updateModeEmitsEachTouchedGroupOnce() throws {
        let streams = try TestStreams()
        try check(
            try streams.plan("SELECT k, max(ts) FROM l GROUP BY k HAVING count(*) < 4", .update),
            ["a 9, b 1, a 2": "a 9, b 1", "a 3": "a 9", "a 20": ""])
        try check(
            try streams.plan("SELECT count(*) FROM l", .update), ["": "0", "a 1": "1", ";": "1"])
        try check(
            try streams.plan(
                "SELECT window.start, size(collect_set(k)) FROM l "
                    + "GROUP BY window(ts, '10 seconds', '4 seconds', '1 second')", .update),
            ["a 22, b 24": "13 1, 17 2, 21 2", "a 23, c 29": "17 2, 21 3, 25 1, 29 1"])
    }

    @Test func completeModeSortsAndLimitsEachTrigger() throws {
        try check(
            try TestStreams().plan(
                "SELECT k, count(*) AS n FROM l GROUP BY k ORDER BY n DESC, k LIMIT 2", .complete),
            ["c 1, b 1, a 1": "a 1, b 1", "c 1": "c 2, a 1", "": "c 2, a 1"], isOrdered: true)
    }

    @Test func limitKeepsTheOrderOfAnEarlierSort() throws {
        let sorted = "SELECT k, count(*) FROM l GROUP BY k ORDER BY k DESC LIMIT 9"
        try check(
            try TestStreams().plan("SELECT k FROM (\(sorted)) LIMIT 2", .complete),
            ["b 1, c 1, a 1": "c, b"], isOrdered: true)
    }

    @Test func rowsThatAFilterDropsDoNotMoveTheWatermark() throws {
        let reports = try check(
            try TestStreams().plan(
                "SELECT ts, count(*) FROM l WHERE k <> 'b' GROUP BY ts", .update),
            ["a 100, z 0, n -": "- 1, 100 1", "b 200": "", "c 50, d 90, e 91": "91 1"])
        #expect(metrics(reports) == [[2, 2, 0, 1], [2, 0, 0, 0], [3, 1, 0, 2]])
    }

    @Test func filteredCopiesOfAStreamShareItsWatermark() throws {
        let text = "SELECT * FROM l WHERE k = 'a' UNION ALL SELECT * FROM l WHERE k = 'b'"
        let reports = try check(
            try TestStreams().plan(text, .append), ["a 100, b 50, c 200": "a 100, b 50"])
        #expect(reports[0].nextWatermark == 90_000)
    }

    @Test func windowsCanBeAggregatedAgain() throws {
        let text = "SELECT sum(n) FROM (SELECT window AS w, count(*) AS n FROM l GROUP BY "
        try check(
            try TestStreams().plan(
                text + "window(ts, '10 seconds')) GROUP BY window(w, '20 seconds')", .append),
            ["a 1, a 11, a 12, a 25": "", "a 50": "", "": "1, 3"])
    }

    @Test func sessionsMergeAcrossTriggers() throws {
        let text = "SELECT k, session_window, count(*) FROM l GROUP BY k, session_window(ts, "
        let streams = try TestStreams()
        try check(
            try streams.plan(text + "'5 seconds')", .append),
            [
                "a 100, a 110, b 101": "", "a 105, b 125": "",
                "": "a 100..115 3, b 101..106 1", "a 110, a 111, c 140": "",
                ";": "a 111..116 1, b 125..130 1",
            ])
        try check(
            try streams.plan(text + "IF(k = 'a', '1 minute', '5 seconds'))", .complete),
            [
                "a 100, z 0": "a 100..160 1, z 0..5 1", "a 150": "a 100..210 2, z 0..5 1",
                "c 50, d 90": "a 100..210 2, d 90..95 1, z 0..5 1",
            ])
    }

    @Test func deduplicationDropsLateRowsOnlyIfTheTimeIsRead() throws {
        func streams(within: Bool) throws -> TestStreams {
            try TestStreams().replacing("l") {
                try $0.deduplicated(keys: [0], withinWatermark: within)
            }
        }
        try check(
            try streams(within: false).plan("SELECT k FROM l", .append),
            ["a 100, z 0, n -": "a, n, z", "b 200, a 1": "b", "c 50, d 90, e 91": "c, d, e"])
        let triggers: KeyValuePairs = [
            "a 100, z 0, n -": "a 100, n -", "b 200, a 101": "b 200", "c 50, d 90, e 91": "e 91",
        ]
        let kept = try check(try streams(within: false).plan("SELECT * FROM l", .append), triggers)
        #expect(metrics(kept) == [[2, 2, 0, 1], [3, 1, 0, 0], [4, 1, 0, 2]])
        let within = try check(try streams(within: true).plan("SELECT * FROM l", .append), triggers)
        #expect(metrics(within) == [[2, 2, 0, 1], [2, 1, 1, 0], [1, 1, 2, 2]])
    }

    @Test func outerJoinPadsRowsWhenTheyAreEvicted() throws {
        let streams = try TestStreams()
        let reports = try check(
            try streams.plan("SELECT * FROM l FULL JOIN r ON \(range)", .append),
            [
                "a 100, g 101; a 103, a 103, h 104": "a 100 a 103, a 100 a 103",
                "b 116;": "", "; c 116": "", "": "- - h 104", "b 117; c 117": "", ";": "g 101 - -",
            ])
        #expect(reports.map(\.nextWatermark).prefix(3) == [91_000, 94_000, 106_000])
        try check(
            try streams.plan("SELECT * FROM l LEFT JOIN r ON \(range) AND l.k <> 'g'", .append),
            ["a 100, - 100, g 101; a 103, - 101": "- 100 - -, a 100 a 103, g 101 - -"])
        try check(
            try streams.plan("SELECT * FROM l LEFT SEMI JOIN r ON \(range)", .update),
            [
                "a 100, a 100, b 100; a 103, c 99": "a 100, a 100",
                "c 98; a 104, b 105": "b 100, c 98",
            ])
    }

    @Test func joinHoldsBackTheWatermarkOfALaterAggregation() throws {
        try check(
            try TestStreams().plan(
                "SELECT window, count(*) FROM l JOIN r ON \(range) "
                    + "GROUP BY window(l.ts, '10 seconds')", .append),
            ["a 9, x 25; a 10, y 25": "", "x 26; a 14, y 26": "", "": "0..10 2"])
    }

    @Test func staticRowsSurviveARestart() throws {
        let plan = try TestStreams().plan(
            "SELECT l.k, n FROM l LEFT JOIN (SELECT k, count(*) AS n FROM VALUES ('a') AS t(k) "
                + "GROUP BY k) s ON l.k = s.k", .append)
        try #require(plan.staticInputs.count == 1)
        plan.staticInputs[0].rows = try StoredRows(
            types: plan.staticInputs[0].relation.types, rows: [[.string("a"), .integer(1)]])
        try check(plan, ["a 1, b 1, a 2": "a 1, a 1, b -", "- 1, a 3": "- -, a 1"])
    }

    @Test func limitCountsAcrossTriggers() throws {
        try check(
            try TestStreams().plan("SELECT k FROM l LIMIT 3", .append),
            ["a 1, a 2": "a, a", "b 1, b 2": "b", "c 1": ""])
    }

    @Test(arguments: [
        ("SELECT k, count(*) FROM l GROUP BY k", OutputMode.append, "without watermark"),
        ("SELECT * FROM l", .complete, "no streaming aggregations"),
        ("SELECT * FROM l ORDER BY k", .append, "Sorting is not supported"),
        ("SELECT * FROM l LIMIT 1", .update, "Limits are not supported"),
        ("SELECT count(DISTINCT k) FROM l", .complete, "Distinct aggregations"),
        ("SELECT max(n) FROM (SELECT count(*) n FROM l GROUP BY k)", .update, "correctness"),
        ("SELECT k FROM l GROUP BY k, session_window(ts, '1 day')", .update, "session window"),
        ("SELECT k FROM l UNION ALL SELECT 'a'", .append, "Union between"),
        ("SELECT * FROM l LEFT JOIN r ON l.k = r.k", .append, "range condition"),
        ("SELECT * FROM l JOIN r ON l.ts < r.ts", .append, "without equality"),
        ("SELECT * FROM l RIGHT JOIN (SELECT 'a' k) s ON l.k = s.k", .append, "RightOuter"),
        ("SELECT rank() OVER (ORDER BY k) FROM l", .append, "NON_TIME_WINDOW"),
        ("SELECT window(ts, '1 month') FROM l", .append, "month"),
        ("SELECT window(ts, '1 sec') FROM l", .append, "CANNOT_PARSE_INTERVAL"),
        ("SELECT window(ts, '1 day', '2 days') FROM l", .append, "slideDuration"),
    ])
    func refusesWhatSparkRefuses(text: String, mode: OutputMode, message: String) throws {
        let error = #expect(throws: ScriptError.self) { try TestStreams().plan(text, mode) }
        #expect(error?.message.contains(message) == true, "\(String(describing: error))")
    }

    @Test func parsesIntervals() throws {
        let lengths: [String: Int64?] = [
            "1 hour 30 minutes": 5_400_000_000, "INTERVAL 1.5 Seconds": 1_500_000,
            "-0.25 seconds": -250_000, "1 week - 1 day": 518_400_000_000, "1 year": nil,
        ]
        for (text, length) in lengths {
            #expect(try SparkInterval(parsing: text).fixedMicroseconds == length)
        }
        for text in ["", "10", "minutes", "1.5 hours", "9223372036854775807 days", "1 day 2"] {
            #expect(throws: ScriptError.self) { try SparkInterval(parsing: text) }
        }
    }
}
