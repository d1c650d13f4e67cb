import SQLEngine
import SQLLanguage
import SQLValues
import Testing

/// Which queries get the key that every side of an `OR` repeats.
@Suite struct CommonConditionTests {
    @Test(arguments: [true, false])
    func onlyAPinKeepsTheWrittenJoin(isPinned: Bool) throws {
        let script = """
            CREATE TABLE e (id INT, p INT) WITH (
              'connector' = 'kafka', 'topic' = 'e', 'format' = 'json');
            SELECT a.p FROM e a JOIN e b ON (a.id = b.id AND a.p = 1) OR (a.id = b.id AND b.p = 2)
            """
        var settings = QuerySettings()
        if isPinned { settings.streamPlanning.passes = [.watermarkFilters] }
        let session = ScriptSession(environment: RunningQuery.Environment(), settings: settings)
        let outcomes = try Parser.statements(in: script).map(session.execute)
        guard case .query(let query)? = outcomes.last else { throw ScriptError("no query") }

        var keyCounts: [Int] = []
        for relation in PlanGraph(query.outputs.map(\.relation)).relations {
            if case .join(let join) = relation.kind { keyCounts.append(join.keys.count) }
        }
        let warns = query.warnings.contains { $0.contains("only inside an OR") }
        #expect(keyCounts == [isPinned ? 0 : 1])
        #expect(warns == isPinned)
    }
}
