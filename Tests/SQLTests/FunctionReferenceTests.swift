import Foundation
import SQLLanguage
import Testing

/// The pages in docs/reference agree with the function tables, and their examples are right.
struct FunctionReferenceTests {
    private static let directory = URL(fileURLWithPath: #filePath)
        .appendingPathComponent("../../../docs/reference").standardized

    private let aggregates = Set(AggregateFunction.all(in: .flink).map(\.name))

    private var functions: Set<String> { aggregates.union(Functions.names(in: .flink)) }

    private func page(_ name: String) throws -> String {
        try String(contentsOf: Self.directory.appendingPathComponent(name), encoding: .utf8)
    }

    @Test func everyFunctionHasAnEntryWhoseExampleCallsIt() {
        var described: Set<String> = []
        for entry in FunctionReference.sections.flatMap(\.entries) where !entry.name.isEmpty {
            #expect(entry.example.contains(entry.name), "\(entry.usage)")
            described.formUnion([entry.name] + Functions.synonyms(of: entry.name, in: .flink))
        }
        // `LIKE(…)` is the operator's name in the table.
        #expect(functions.subtracting(described) == ["LIKE"])
    }

    @Test func functionsPageIsGeneratedFromTheEntries() throws {
        let text = try page("sql-functions.md")
        let isCurrent = FunctionReference.updated(page: text) == text
        #expect(isCurrent, "run `make docs`")
        #expect(text.contains(FunctionReference.sampleTable))
        for section in FunctionReference.sections {
            #expect(text.contains("<!-- generated: \(section.name) -->"))
        }
    }

    @Test func examplesGiveTheirResults() throws {
        for (_, entries, needsRows) in FunctionReference.sections {
            let source = needsRows ? " FROM \(FunctionReference.sampleTable)" : ""
            for entry in entries {
                let rows = Result {
                    let script = ["SELECT \(entry.example)\(source)"]
                    let query = try RunningQuery(script, isBounded: true, .init(lanes: 1))
                    try query.finish()
                    return query.takeChanges().flatMap { repeatElement($0.row, count: $0.weight) }
                }
                let shown = (try? rows.get())?.joined(separator: "; ") ?? "\(rows)"
                #expect(shown == entry.result, "\(entry.example)")
            }
        }
    }

    @Test func functionsPageListsAllAggregates() throws {
        let name = try Regex(#"`([A-Z][A-Z0-9_]*)[(`]"#)
        let found = try page("sql-functions.md").matches(of: name).compactMap {
            $0.output[1].substring
        }
        #expect(aggregates.subtracting(found.map { String($0) }) == [])
    }

    @Test func noFunctionIsBothDefinedAndRefused() {
        #expect(functions.intersection(MissingFunctions.advice.keys) == [])
    }
}
