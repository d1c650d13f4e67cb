import Foundation
import SQLLanguage
import Testing

/// The queries in Benchmarks/sql/nexmark as streaming queries. `sql_nexmark.py` runs them bounded.
struct NexmarkPlanTests {
    private static let directory = URL(fileURLWithPath: #filePath)
        .appendingPathComponent("../../../Benchmarks/sql/nexmark").standardized
    /// The queries that change their earlier results.
    private static let updating = [4, 9, 15, 16, 17, 18, 19]

    @Test(arguments: (0...22).filter { $0 != 6 })
    func queryHasAStreamingPlan(number: Int) async throws {
        let script = try ["tables.sql", "q\(number).sql"].map {
            try String(contentsOf: Self.directory.appendingPathComponent($0), encoding: .utf8)
        }.joined()
        let result = await TestScripts.onLargeStack { Result { try TestScripts.plan(script) } }
        let plan = try #require(try result.get())
        #expect(plan.outputs[0].relation.isAppendOnly == !Self.updating.contains(number))
    }
}
