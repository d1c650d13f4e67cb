internal import CommandIO
internal import Glibc
internal import MillraceBase

/// Where the package that `millrace job new` creates finds Millrace.
enum JobDependency {
    case directory(String)
    /// The requirement is Swift source, such as `branch: "main"`.
    case git(url: String, requirement: String)

    init(_ invocation: Invocation) throws(CLIError) {
        let named =
            invocation.text("source") ?? getenv("MILLRACE_SOURCE").map { String(cString: $0) }
        let branch = invocation.text("branch")
        let revision = invocation.text("revision")
        guard let url = named, Self.isURL(url) else {
            guard branch == nil, revision == nil else {
                throw .usage("--branch and --revision require a git URL as --source")
            }
            self = .directory(try Self.directory(named))
            return
        }
        guard branch == nil || revision == nil else {
            throw .usage("--branch and --revision cannot be used together")
        }
        let host = url.split(separator: "/").dropFirst().first ?? ""
        guard !url.hasPrefix("http") || !host.contains("@") else {
            throw .usage(
                "the git URL contains credentials, which would be written to Package.swift; "
                    + "use a git credential helper instead")
        }
        let requirement =
            revision.map { "revision: \($0.debugDescription)" }
            ?? "branch: \((branch ?? "main").debugDescription)"
        self = .git(url: url, requirement: requirement)
    }

    /// The lines of the manifest before `let package`.
    var preamble: String {
        guard case .directory(let path) = self else { return "import PackageDescription" }
        let places = [path] + Self.installed.filter { $0 != path }
        return """
            import Foundation
            import PackageDescription

            // The Millrace sources: MILLRACE_SOURCE, or the first of these directories that exists.
            let places = [\(places.map(\.debugDescription).joined(separator: ", "))]
            let millrace =
                Context.environment["MILLRACE_SOURCE"].flatMap { $0.contains(":") ? nil : $0 }
                ?? places.first { FileManager.default.fileExists(atPath: $0 + "/Package.swift") }
                ?? places[0]
            """
    }

    /// The element of the manifest's `dependencies`.
    var declaration: String {
        switch self {
        case .directory: #".package(name: "millrace", path: millrace)"#
        case .git(let url, let requirement):
            ".package(url: \(url.debugDescription), \(requirement))"
        }
    }

    /// The name by which targets refer to the package, as a string literal.
    var name: String {
        guard case .git(let url, _) = self else { return #""millrace""# }
        let last = url.split { $0 == "/" || $0 == ":" }.last ?? ""
        return String(last.hasSuffix(".git") ? last.dropLast(4) : last).debugDescription
    }

    private static let installed = ["/usr/local/share/millrace", "/usr/share/millrace"]

    /// Recognizes `SCHEME://…` and `USER@HOST:PATH`.
    private static func isURL(_ text: String) -> Bool {
        let head = text.prefix { $0 != "/" }
        return text.contains("://") || head.contains("@") && head.contains(":")
    }

    private static func directory(_ named: String?) throws(CLIError) -> String {
        func holdsSource(_ folder: String) -> Bool {
            access("\(folder)/Sources/Streams/Millrace/StreamJob.swift", R_OK) == 0
        }
        if let named {
            guard let folder = SystemFiles.resolved(named), holdsSource(folder) else {
                throw CLIError(
                    "\(named) does not contain the Millrace sources; specify the directory with "
                        + "Millrace's Package.swift, or a git URL")
            }
            return folder
        }
        // This program is in the build directory of the sources, or was installed with them.
        var parts = (SystemFiles.resolved("/proc/self/exe") ?? "").split(separator: "/")
        while parts.popLast() != nil {
            let folder = "/" + parts.joined(separator: "/")
            let installed = "\(folder)/share/millrace"
            if let found = [folder, installed].first(where: holdsSource) { return found }
        }
        throw CLIError(
            "cannot find the Millrace sources; specify their directory or git URL with --source "
                + "or MILLRACE_SOURCE")
    }
}
