import Foundation
import TestSupport
import Testing

/// A job that `millrace job new` writes, in a package outside this one, with all that
/// `docs/streams` and `docs/analytics` show.
struct NewJobTests {
    /// The blocks of a page that begin with this line.
    private func blocks(_ page: String, _ mark: String) throws -> [String] {
        let text = try String(
            contentsOf: Program.root.appending(path: "docs/streams/\(page)"), encoding: .utf8)
        return text.components(separatedBy: "\n```").filter { $0.hasPrefix("\(mark)\n") }
            .map { String($0.dropFirst(mark.count + 1)) }
    }

    /// Every example in a function of its own: they use the same names.
    private func examples() throws -> String {
        let pages = [
            "operators.md", "from-spark.md", "records.md", "windows.md", "state.md",
            "dashboards.md",
        ]
        let shown =
            try pages.flatMap { try blocks($0, "swift") } + blocks("README.md", "swift parameters")
        #expect(shown.count > 8)
        let functions = shown.enumerated().map { number, code in
            "func example\(number)(_ job: Job) throws {\n\(code)\n}\n"
        }
        let types = try pages.flatMap { try blocks($0, "swift types") }
        return (["import Millrace"] + types + functions).joined(separator: "\n")
    }

    /// The examples that need `MillraceML` or `MillraceGraph`, in a namespace for each page. The
    /// tutorials only quote the example jobs.
    private func analyticsExamples() throws -> String {
        let directory = Program.root.appending(path: "docs/analytics").path
        let pages = try FileManager.default.contentsOfDirectory(atPath: directory).sorted()
            .filter { $0.hasSuffix(".md") && !$0.hasSuffix("-tutorial.md") }
            .map { "../analytics/\($0)" }
        var text = "import Millrace\nimport MillraceGraph\nimport MillraceML\n"
        for (number, page) in (pages + ["sketches.md"]).enumerated() {
            let types = try blocks(page, "swift types")
            text += "enum Page\(number) {\n" + types.joined(separator: "\n")
            for (index, block) in try blocks(page, "swift").enumerated() {
                let code = block.replacing("@main ", with: "").split(separator: "\n")
                    .filter { !$0.hasPrefix("import ") }.joined(separator: "\n")
                text += "\nstatic func example\(index)(_ job: Job) throws {\n\(code)\n}"
            }
            text += "\n}\n"
        }
        return text
    }

    /// Adds products to the job's target, as the comment in its manifest suggests.
    private func add(products: [String], toManifestOf package: URL) throws {
        let file = package.appending(path: "Package.swift")
        let manifest = try String(contentsOf: file, encoding: .utf8)
        let line = manifest.split(separator: "\n")
            .first { $0.contains(#"[.product(name: "Millrace", "#) }
        let product = String(try #require(line).drop { $0 != "." }.dropLast("]),".count))
        for name in products { #expect(manifest.contains("//   \(name) ")) }
        let all = [product] + products.map { product.replacing(#""Millrace""#, with: "\"\($0)\"") }
        try manifest.replacing(product, with: all.joined(separator: ", "))
            .write(to: file, atomically: true, encoding: .utf8)
    }

    @Test func aNewJobIsTestedAndShowsItsPlan() async throws {
        let folder = try Program.temporaryFolder("new-job")
        defer { try? FileManager.default.removeItem(at: folder) }
        let library = try await library()
        let shell = URL(fileURLWithPath: "/bin/sh")
        let made = try await Program.run(
            shell,
            [
                "-c",
                "cd '\(folder.path)' && '\(Program.millrace.path)' job new top-words"
                    + " --source '\(library.path)'",
            ])
        try #require(made.status == 0, "\(made.errors)")
        let package = folder.appending(path: "top-words")
        func write(_ text: String, _ path: String) throws {
            try text.write(to: package.appending(path: path), atomically: true, encoding: .utf8)
        }
        try write(examples(), "Sources/TopWords/Examples.swift")
        try write(analyticsExamples(), "Sources/TopWords/AnalyticsExamples.swift")
        try add(products: ["MillraceML", "MillraceGraph"], toManifestOf: package)
        try write(blocks("README.md", "swift job").joined(), "Sources/TopWords/TopRoutes.swift")
        let tests = try blocks("README.md", "swift test").joined()
        try write(
            "import Millrace\nimport MillraceTestKit\nimport Testing\n@testable import TopWords\n"
                + tests, "Tests/TopWordsTests/GuideTests.swift")

        // What it builds stays for the next run, and is shared with the other guide.
        let scratch = Program.root.appending(path: ".build/guide").path
        func swift(_ words: String...) async throws -> (status: Int32, output: String) {
            let result = try await Program.run(
                URL(fileURLWithPath: "/usr/bin/env"),
                ["swift", words[0], "--package-path", package.path, "--scratch-path", scratch]
                    + words.dropFirst(), timeout: .seconds(1200))
            return (result.status, result.output + result.errors)
        }
        let test = try await swift("test")
        #expect(test.status == 0, "\(test.output.suffix(4000))")
        #expect(test.output.contains("2 tests"), "\(test.output.suffix(1000))")
        let plan = try await swift("run", "TopWords", "plan")
        #expect(plan.output.contains("countByValue"), "\(plan.output.suffix(1000))")
        let linked = try await Program.run(
            URL(fileURLWithPath: "/usr/bin/ldd"), ["\(scratch)/debug/TopWords"]
        ).output
        let optional = ["libpq.", "libsqlite3.", "libcurl"].filter { linked.contains($0) }
        #expect(linked.contains("libc.so") && optional.isEmpty, "\(linked)")

        // Another version of the library has records of another size: code of the job that was
        // compiled for the old ones would read nonsense.
        let file = library.appending(path: "Sources/Streams/MillraceStreams/Kernel/Records.swift")
        let head = "public struct RawRecord {\n"
        let text = try String(contentsOf: file, encoding: .utf8)
        try #require(text.contains(head))
        try text.replacing(
            head, with: head + "    @usableFromInline package var added: (Int64, Int64) = (0, 0)\n"
        ).write(to: file, atomically: true, encoding: .utf8)
        let updated = try await swift("test")
        #expect(updated.status == 0, "\(updated.output.suffix(4000))")
    }

    @Test func packageResolvesMillraceFromAGitURLOrAnotherDirectory() async throws {
        let folder = try Program.temporaryFolder("new-job-source")
        defer { try? FileManager.default.removeItem(at: folder) }
        let script = """
            set -e; cd "$1"; "$2/deploy/sources" "$PWD/library.git"; unset MILLRACE_SOURCE
            git -C library.git init -q -b main; git -C library.git add .
            git -C library.git -c user.name=test -c user.email=test@example.com commit -qm test
            "$3" job new from-git --source "file://$PWD/library.git"
            swift build --package-path from-git --print-manifest-job-graph >/dev/null
            "$3" job new from-directory --source library.git
            mv library.git moved
            MILLRACE_SOURCE=$PWD/moved swift build --package-path from-directory \\
                --print-manifest-job-graph >/dev/null
            """
        let result = try await Program.run(
            URL(fileURLWithPath: "/bin/sh"),
            ["-c", script, "sh", folder.path, Program.root.path, Program.millrace.path],
            timeout: .seconds(600))
        #expect(result.status == 0, "\(result.errors.suffix(2000))")
    }

    @Test func aNameThatIsNoneIsRefused() async throws {
        for name in ["1st", "a b", "../a", "job", ""] {
            let result = try await Program.run(Program.millrace, ["job", "new", name])
            #expect(result.status == 64 || result.status == 2, "\(name): \(result.errors)")
        }
    }
}
