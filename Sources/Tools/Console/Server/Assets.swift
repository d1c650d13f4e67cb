internal import Glibc
internal import MillraceBase
package import MillraceHTTP
internal import MillraceNet

/// Serves the pages and their files, which `AssetPlugin` embeds at build time, and the manual.
package struct Assets: Sendable {
    /// The URLs that serve `index.html`.
    private static let pages: Set = [
        "/", "/topics", "/groups", "/transactions", "/jobs", "/dashboards", "/topic", "/group",
        "/job", "/dashboard", "/login", "/sql", "/brokers", "/workers", "/security", "/schemas",
        "/schema",
    ]
    private static let contentTypes: [Substring: String] = [
        "html": "text/html", "js": "text/javascript", "css": "text/css", "svg": "image/svg+xml",
        "json": "application/json", "png": "image/png",
    ]

    /// A directory that replaces the embedded copy of our own files, for development.
    private let directory: String?
    /// The directory of the manual's site.
    private let manual: String?

    package init(directory: String?, manual: String? = nil) {
        self.directory = directory
        self.manual = manual
    }

    /// The site that a package has installed with this executable, or that `make site` has built.
    static var installedManual: String? {
        ["/../share/millrace/site", "/../../site"].map { SystemFiles.executableDirectory + $0 }
            .first { access("\($0)/search-index.js", R_OK) == 0 }
    }

    package func response(to request: HTTPRequest) throws(APIError) -> HTTPResponse {
        // The manual's links are relative.
        if request.path == "/docs" {
            var response = HTTPResponse(status: 301, text: "")
            response.headers = [("Location", "/docs/")]
            return response
        }
        let (name, body) =
            try request.path.hasPrefix("/docs/") ? manualFile(request.path) : asset(request.path)
        guard ["GET", "HEAD"].contains(request.method) else { throw .wrongMethod(allowed: "GET") }
        let type = name.split(separator: ".").last.flatMap { Self.contentTypes[$0] }
        let tag = "\"\(SHA256Digest.of(body).prefix(32))\""
        let isCached = request.header("if-none-match") == tag
        let charset = type == "image/png" ? "" : "; charset=utf-8"
        var response = HTTPResponse(
            status: isCached ? 304 : 200, contentType: (type ?? "text/plain") + charset,
            body: isCached ? [] : body)
        response.headers = [("ETag", tag), ("Cache-Control", "no-cache")]
        return response
    }

    private func asset(_ path: String) throws(APIError) -> (name: String, body: [UInt8]) {
        guard let name = Self.fileName(of: path), let body = contents(of: name) else {
            throw APIError(404, "page not found; start at /")
        }
        return (name, body)
    }

    private func manualFile(_ path: String) throws(APIError) -> (name: String, body: [UInt8]) {
        guard let manual else {
            throw APIError(
                404,
                "the manual is not installed with this build; install a package of Millrace, or "
                    + "run make site in the source checkout and restart the console")
        }
        let relative = path.trimmingPrefix("/docs/") + (path.hasSuffix("/") ? "index.html" : "")
        guard let name = Self.plainName(relative),
            let body = SystemFiles.read("\(manual)/\(name)", limit: 8 << 20)
        else { throw APIError(404, "page not found; start at /docs/") }
        return (name, body)
    }

    private static func fileName(of path: String) -> String? {
        if pages.contains(path) { return "index.html" }
        if path == "/favicon.ico" { return "favicon.svg" }
        return path.hasPrefix("/assets/") ? plainName(path.trimmingPrefix("/assets/")) : nil
    }

    /// Nil if the relative path could leave its directory.
    private static func plainName(_ name: Substring) -> String? {
        let isPlain = name.split(separator: "/", omittingEmptySubsequences: false).allSatisfy {
            !$0.isEmpty && $0.first != "." && $0.utf8.allSatisfy(\.isNameCharacter)
        }
        return isPlain ? String(name) : nil
    }

    private func contents(of name: String) -> [UInt8]? {
        if let directory, !name.hasPrefix("chart."), !name.hasPrefix("codemirror.") {
            return SystemFiles.read("\(directory)/\(name)", limit: 4 << 20)
        }
        return embeddedAssets.first { $0.path == name }?.text.withUTF8Buffer { Array($0) }
    }
}
