import Foundation
import Testing

/// The links and heading anchors of one Markdown file.
struct MarkdownPage {
    private(set) var links: [String] = []
    private(set) var anchors: Set<String> = []

    init(_ text: String) {
        var isInFence = false
        var prose = ""
        for line in text.split(separator: "\n") {
            if line.drop(while: \.isWhitespace).hasPrefix("```") {
                isInFence.toggle()
            } else if !isInFence {
                if let heading = line.wholeMatch(of: /#{1,6} +(.+)/) { addAnchor(heading.1) }
                prose += line.replacing(/`[^`]*`/, with: "") + "\n"
            }
        }
        let inline = prose.matches(of: /\]\(([^)\s]+)[^)]*\)/).map(\.1)
        let defined = prose.matches(of: /\n\[[^\]]+\]: +(\S+)/).map(\.1)
        links = (inline + defined).filter { $0.prefixMatch(of: /[a-z]+:/) == nil }.map(String.init)
    }

    /// Follows GitHub: punctuation is dropped, and a repeated heading gets a number.
    private mutating func addAnchor(_ heading: Substring) {
        let text = heading.replacing(/\]\([^)]*\)/, with: "").lowercased()
        let slug = text.filter { $0.isLetter || $0.isNumber || " -_".contains($0) }
            .replacing(" ", with: "-")
        var (anchor, repeats) = (slug, 0)
        while !anchors.insert(anchor).inserted {
            repeats += 1
            anchor = "\(slug)-\(repeats)"
        }
    }
}

/// Every relative link in the repository's Markdown files leads to a file and heading that exist.
struct MarkdownLinkTests {
    /// All Markdown files outside hidden directories, by absolute path.
    private static func pages() throws -> [String: MarkdownPage] {
        let files = try #require(
            FileManager.default.enumerator(
                at: TidyTests.root, includingPropertiesForKeys: nil, options: .skipsHiddenFiles))
        var pages: [String: MarkdownPage] = [:]
        for case let file as URL in files where file.pathExtension == "md" {
            pages[file.standardized.path] = MarkdownPage(
                try String(contentsOf: file, encoding: .utf8))
        }
        return pages
    }

    private static func resolve(_ link: String, from page: String) -> (
        path: String, anchor: String?
    ) {
        let parts = link.split(separator: "#", maxSplits: 1, omittingEmptySubsequences: false)
        let anchor = parts.dropFirst().first.map(String.init)
        guard !parts[0].isEmpty else { return (page, anchor) }
        let directory = URL(fileURLWithPath: page).deletingLastPathComponent()
        let name = String(parts[0]).removingPercentEncoding ?? String(parts[0])
        return (directory.appending(path: name).standardized.path, anchor)
    }

    @Test func relativeLinksAndAnchorsResolve() throws {
        let pages = try Self.pages()
        #expect(pages.values.contains { !$0.links.isEmpty }, "no links were found")
        for (path, page) in pages {
            for link in page.links {
                let target = Self.resolve(link, from: path)
                let exists = FileManager.default.fileExists(atPath: target.path)
                #expect(exists, "\(path): \(link) does not exist")
                guard exists, let anchor = target.anchor else { continue }
                let hasHeading = pages[target.path]?.anchors.contains(anchor) == true
                #expect(hasHeading, "\(path): \(link) matches no heading")
            }
        }
    }

    @Test func everyManualPageIsListedInAnIndex() throws {
        let pages = try Self.pages()
        let docs = TidyTests.root.appending(path: "docs").standardized.path
        let indexes = ["\(docs)/README.md", "\(docs)/decisions/README.md"]
        var listed: Set = [indexes[0]]
        for index in indexes {
            let page = try #require(pages[index])
            listed.formUnion(page.links.map { Self.resolve($0, from: index).path })
        }
        let unlisted = pages.keys.filter { $0.hasPrefix("\(docs)/") && !listed.contains($0) }
        #expect(unlisted.isEmpty, "add these to docs/README.md or docs/decisions/README.md")
    }

    @Test func codeAndExternalLinksAreIgnored() {
        let page = MarkdownPage(
            """
            # Who can run `cluster init`?
            See [one](a.md#b "title"), [the web](https://example.org) and `[code](c.md)`.
            ```sh
            # not a heading [nor a link](d.md)
            ```
            ## Limits
            ## Limits
            [two]: ../e.md
            """)
        #expect(page.links == ["a.md#b", "../e.md"])
        #expect(page.anchors == ["who-can-run-cluster-init", "limits", "limits-1"])
    }
}
