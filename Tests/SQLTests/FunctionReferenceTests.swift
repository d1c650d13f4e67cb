import Foundation
import SQLLanguage
import Testing

/// The function tables and the pages in docs/sql list the same names.
struct FunctionReferenceTests {
    private static let directory = URL(fileURLWithPath: #filePath)
        .appendingPathComponent("../../../docs/sql").standardized
    /// Syntax that the pages write like a function.
    private static let keywords: Set = ["AND", "OR", "NOT", "TRUE", "FALSE", "UNKNOWN", "ROW"]

    private let aggregates = Set(AggregateFunction.all(in: .flink).map(\.name))

    /// The names in the first column of a page's tables of expressions and functions.
    private func names(in page: String) throws -> Set<String> {
        let file = Self.directory.appendingPathComponent(page)
        let tables = try String(contentsOf: file, encoding: .utf8).components(separatedBy: "\n\n")
            .filter { $0.hasPrefix("| Expression |") || $0.hasPrefix("| Function |") }
        let cells = tables.flatMap { $0.components(separatedBy: "\n") }
            .map { $0.components(separatedBy: " | ")[0] }
        let name = try Regex(#"`([A-Z][A-Z0-9_]*)[(`]| (LIKE) "#)
        let found = cells.flatMap { $0.matches(of: name) }
            .compactMap { $0.output[1].substring ?? $0.output[2].substring }
        return Set(found.map { String($0) }).subtracting(Self.keywords)
    }

    @Test func functionsPageListsAllFunctions() throws {
        let defined = aggregates.union(Functions.names(in: .flink))
        #expect(try names(in: "functions.md").symmetricDifference(defined) == [])
    }

    @Test func aggregatesPageListsAllAggregates() throws {
        #expect(try names(in: "aggregates.md").symmetricDifference(aggregates) == [])
    }
}
