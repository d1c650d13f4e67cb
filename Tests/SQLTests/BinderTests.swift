import SQLLanguage
import Testing

/// Name resolution, its errors and its limits. `sql_binding.py` checks the resulting rows.
struct BinderTests {
    private static let minute = "INTERVAL '1' MINUTE"
    private static let errors: [(String, String)] = [
        ("SELECT ^nmae FROM t", "did you mean 'name'"),
        ("SELECT ^NAME FROM t", "did you mean 'name'"),
        ("SELECT t.^prise FROM t", "did you mean 'price'"),
        ("SELECT place.^ctiy FROM t", "did you mean 'city'"),
        ("SELECT name.^first FROM t", "only a ROW has fields"),
        ("SELECT ^t.id FROM t AS orders", "unknown table 't'"),
        ("SELECT ^order_.* FROM t AS orders", "did you mean 'orders'"),
        ("SELECT * FROM ^fligths", "did you mean 'flights'"),
        ("WITH recent AS (SELECT 1) SELECT * FROM ^recnet", "did you mean 'recent'"),
        ("SELECT ^UPER(name) FROM t", "did you mean 'UPPER'"),
        ("SELECT ^k FROM t, u", "write t.k or u.k"),
        ("SELECT 1 FROM t, ^t", "occurs twice"),
        ("SELECT * FROM t JOIN u USING (^id)", "unknown column 'id'"),
        ("SELECT * FROM u AS ^x (a, b)", "has 3 columns"),
        ("SELECT ^*", "requires a FROM clause"),
        ("SELECT id FROM t WHERE ^name", "must be BOOLEAN"),
        ("SELECT k, MAX(id), ^id FROM t GROUP BY k", "'id' is not grouped"),
        ("SELECT ^* FROM u GROUP BY k", "'label' is not grouped"),
        ("SELECT k FROM t WHERE ^COUNT(*) > 1", "use HAVING"),
        ("SELECT MAX(^COUNT(*)) FROM t", "not allowed in the arguments"),
        ("SELECT COUNT(*) AS n FROM t GROUP BY ^n", "cannot group by"),
        ("SELECT k FROM t GROUP BY ^2", "no column 2"),
        ("SELECT ^SUM(*) FROM t", "only COUNT"),
        ("SELECT ^GROUPING(id) FROM t GROUP BY k", "must be in GROUP BY"),
        ("^SELECT 1 FROM t GROUP BY CUBE (k, k, k, k, k, k, k, k, k, k, k)", "1024 grouping sets"),
        ("SELECT ^ROW_NUMBER() FROM t", "requires OVER"),
        ("SELECT SUM(k) OVER ^w FROM t", "unknown window"),
        ("SELECT k FROM t WHERE ^RANK() OVER (ORDER BY k) = 1", "not allowed in WHERE"),
        ("SELECT k FROM t ORDER BY ^k", "add LIMIT or run with --bounded"),
        ("SELECT DISTINCT k FROM t ORDER BY ^id LIMIT 1", "only selected columns"),
        ("SELECT k FROM t UNION ^SELECT k, label FROM u", "same number of columns"),
        ("SELECT tags FROM t UNION ^SELECT k FROM u", "is both ARRAY<STRING> and INT"),
        ("SELECT (^SELECT k, label FROM u) FROM t", "must select one column"),
        ("SELECT (SELECT ^id FROM u UNION SELECT 1) FROM t", "own WHERE clause"),
        ("SELECT 1 FROM t LEFT JOIN u ON ^EXISTS (SELECT 1 WHERE t.k = u.k)", "outer join"),
        ("SELECT twice(^tags) FROM t", "must be BIGINT"),
        ("SELECT ^twice(1, 2)", "has 2 arguments"),
        ("SELECT ^words(name) FROM t", "LATERAL TABLE"),
        ("SELECT * FROM t, LATERAL TABLE(^twice(id))", "not a table function"),
        ("SELECT * FROM t, ^UNNEST(name)", "ARRAY or MAP"),
        ("SELECT * FROM u FOR SYSTEM_TIME AS OF ^ts", "right side"),
        ("SELECT * FROM TUMBLE(TABLE t, DESCRIPTOR(^seen), \(minute))", "not a time attribute"),
        ("SELECT * FROM TUMBLE(TABLE t, DESCRIPTOR(ts), ^INTERVAL '0' DAY)", "positive"),
        ("SELECT * FROM TUMBLE(TABLE t, DESCRIPTOR(ts), ^INTERVAL '1' MONTH)", "months"),
        ("SELECT * FROM HOP(t, DESCRIPTOR(ts), ^\(minute), INTERVAL '7' DAY)", "10080 windows"),
        ("SELECT ^HOP_END(ts, \(minute)) FROM t GROUP BY TUMBLE(ts, \(minute))", "same arguments"),
        ("CREATE TABLE c (a INT, b AS ^SUM(a))", "computed column"),
    ]

    @Test(arguments: errors)
    func errorNamesTheToken(script: String, message: String) async throws {
        try await TestScripts.expectError(script, message)
    }

    @Test(arguments: [
        ("SELECT * FROM flights", "origin"),
        ("SELECT * FROM (SELECT *, `$rowtime` FROM flights)", "origin $rowtime"),
        ("SELECT id, k + 1, place.city, place.* FROM t", "id EXPR$1 city city0 zip"),
        ("SELECT * FROM u JOIN u AS v USING (label)", "label k ts k0 ts0"),
        ("VALUES (1, 'a')", "EXPR$0 EXPR$1"),
        ("SELECT e.* FROM t, UNNEST(attrs) WITH ORDINALITY AS e", "KEY VALUE ORDINALITY"),
        (
            "SELECT * FROM TUMBLE(TABLE flights, DESCRIPTOR(`$rowtime`), \(minute))",
            "origin window_start window_end window_time"
        ),
    ])
    func columnsGetFlinksNames(query: String, names: String) throws {
        let plan = try #require(try TestScripts.plan(query))
        #expect(plan.outputs[0].relation.fields.map(\.name).joined(separator: " ") == names)
    }

    @Test(arguments: [
        ("SELECT ts AS x FROM t", true), ("SELECT ts + \(minute) AS x FROM t", false),
        ("SELECT PROCTIME() AS x FROM t", true), ("SELECT ts AS x FROM t GROUP BY ts", false),
        ("SELECT ts AS x FROM t UNION ALL SELECT seen FROM t", false),
        ("SELECT TUMBLE_ROWTIME(ts, \(minute)) AS x FROM t GROUP BY TUMBLE(ts, \(minute))", true),
        (
            "SELECT window_time AS x FROM TUMBLE(TABLE t, DESCRIPTOR(ts), \(minute)) "
                + "GROUP BY window_start, window_end, window_time", true
        ),
    ])
    func onlyTimeAttributesCanStartAWindow(query: String, isTimeAttribute: Bool) async {
        let error = await TestScripts.error(
            of: "SELECT COUNT(*) FROM (\(query)) GROUP BY TUMBLE(x, INTERVAL '1' HOUR)")
        let refusal = error?.message.contains("not a time attribute")
        #expect(refusal == (isTimeAttribute ? nil : true), "\(String(describing: error))")
    }

    /// In each query, `@` is the previous view.
    @Test(arguments: [
        ("SELECT x + 1 AS x FROM @", 1100, "limit of 1000 operators"),
        ("SELECT x FROM @ UNION ALL SELECT x FROM @", 40, "limit of 20000 operators"),
        ("SELECT *, * FROM @ a, @ b", 8, "limit of 10000 columns"),
        ("SELECT ROW(x, x) AS x FROM @", 40, "100000 fields"),
        ("SELECT x + x AS x FROM @", 60, nil), ("SELECT x + 1 AS x FROM @", 900, nil),
    ])
    func viewsCannotExceedTheLimits(query: String, count: Int, message: String?) async {
        let views = (1...count).map {
            "CREATE VIEW v\($0) AS \(query.replacing("@", with: "v\($0 - 1)"));"
        }
        let error = await TestScripts.error(
            of: "CREATE VIEW v0 AS SELECT id AS x FROM t; \(views.joined()) "
                + "SELECT * FROM v\(count) WHERE x IS NOT NULL")
        let isExpected = message.map { error?.message.contains($0) == true } ?? (error == nil)
        #expect(isExpected, "\(String(describing: error))")
    }

    @Test func expressionThatExpandsExponentiallyIsRefused() async throws {
        let script = (0..<40).reduce("ok") { inner, _ in "CASE k WHEN 1, 2 THEN \(inner) END" }
        let error = try #require(await TestScripts.error(of: "SELECT \(script) FROM t"))
        #expect(error.message.contains("limit of 200000 operations"), "\(error)")
    }
}
