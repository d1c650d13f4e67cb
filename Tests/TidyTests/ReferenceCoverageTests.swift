import Foundation
import Testing

/// The reference pages for metrics and log codes list exactly what the sources define.
struct ReferenceCoverageTests {
    /// The text of each Swift source that contains `marker`, without comment lines.
    private static func sources(containing marker: String) throws -> [String] {
        try TidyTests.files(in: "Sources").map { file in
            file.lines.filter { !$0.drop(while: \.isWhitespace).hasPrefix("//") }
                .joined(separator: "\n")
        }.filter { $0.contains(marker) }
    }

    private func expectListed(_ names: Set<String>, in page: String) throws {
        let text = try String(
            contentsOf: TidyTests.root.appending(path: "docs/reference/\(page)"), encoding: .utf8)
        let listed = Set(text.matches(of: /\n\| `([^`]+)` \|/).map { String($0.1) })
        let missing = names.subtracting(listed).sorted()
        let obsolete = listed.subtracting(names).sorted()
        #expect(missing.isEmpty, "add these to docs/reference/\(page)")
        #expect(obsolete.isEmpty, "docs/reference/\(page) lists names that no source defines")
    }

    @Test func everyLogCodeIsDocumented() throws {
        let codes = try Self.sources(containing: "code:").flatMap { source in
            source.matches(of: /code:\s*"([^"]+)"/).map { String($0.1) }
        }
        try expectListed(Set(codes), in: "log-codes.md")
    }

    /// A name is a literal, or an interpolation such as `"millrace_lane_\(name)"`. In that case the
    /// suffixes are the file's lower-case literals that are followed by a help sentence.
    @Test func everyMetricIsDocumented() throws {
        var names: Set<String> = []
        for source in try Self.sources(containing: "\"millrace_") {
            names.formUnion(source.matches(of: /"(millrace_\w+)"/).map { String($0.1) })
            for prefix in source.matches(of: /"(millrace_\w+)\\\(/).map(\.1) {
                let suffixes = source.matches(of: /\(\s*"([a-z][a-z_]*)",\s*"[A-Z0-9]/).map(\.1)
                #expect(!suffixes.isEmpty, "found no metric names that start with \(prefix)")
                names.formUnion(suffixes.map { "\(prefix)\($0)" })
            }
        }
        try expectListed(names, in: "metrics.md")
    }
}
