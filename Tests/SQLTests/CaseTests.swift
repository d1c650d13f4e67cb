import Foundation
import Testing

@Suite struct CaseTests {
    /// `CASES=joins` runs only the files whose names contain that text.
    private static var selected: [String] {
        get throws {
            let part = ProcessInfo.processInfo.environment["CASES"] ?? ""
            return try CaseFile.names.filter { part.isEmpty || $0.contains(part) }
        }
    }

    @Test func caseFilesAreFound() throws { #expect(try !Self.selected.isEmpty) }

    @Test(arguments: try selected) func queriesGiveTheExpectedRows(file name: String) throws {
        let path = CaseFile.directory.appendingPathComponent(name).path
        let file = CaseFile(try String(contentsOfFile: path, encoding: .utf8))
        #expect(!file.blocks.isEmpty)
        for failure in CaseRunner(file).failures {
            let location = SourceLocation(
                fileID: "SQLTests/\(name)", filePath: path, line: failure.line, column: 1)
            Issue.record("\(failure.message)", sourceLocation: location)
        }
    }

    @Test func everyKindOfDifferenceIsReportedWithItsLine() {
        let file = CaseFile(
            """
            table t (n INT)
            1
            2

            values
            1 + 1 => 2
            1 + 1 => 3
            1 + 1 => error: 2
            1 / 0 => error: overflow

            query
            SELECT n FROM t
            ----
            1

            query ordered
            SELECT n FROM t ORDER BY n
            ----
            2
            1

            stream
            SELECT n FROM t

            send t
            3

            querry
            """)
        let failures = CaseRunner(file).failures
        #expect(failures.map(\.line) == [7, 8, 9, 11, 16, 25, 28])
        #expect(failures.first?.message == "1 + 1\nexpected:\n    3\nactual:\n    2")
    }
}
