internal import CommandIO
internal import Server

/// `millrace docs`: the reference pages, from the program's own tables.
enum DocsCommand {
    static let command = Command(
        path: ["docs"], summary: "Generate the reference pages",
        flags: [
            Flag("dir", .directory, required: true, "Write the pages to this directory"),
            Flag("man", "Generate manual pages (roff) instead of Markdown"),
        ],
        hasOutput: false, isHidden: true, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let directory = invocation.text("dir") ?? "."
        try attempt { try LocalFiles.makeDirectory(directory) }
        let pages =
            invocation.has("man")
            ? ManualPages.all(nouns: Millrace.nouns, topLevel: Millrace.topLevel)
            : ReferencePages.all(nouns: Millrace.nouns, topLevel: Millrace.topLevel)
        for page in pages {
            try attempt { try LocalFiles.write(page.text, to: "\(directory)/\(page.name)") }
        }
        Terminal.note("Wrote \(pages.map(\.name).joined(separator: ", ")) to \(directory).")
        return .done
    }
}
