package import MillraceHTTP
internal import MillraceNet

/// Serves the pages and their files, which `AssetPlugin` embeds at build time.
package struct Assets: Sendable {
    /// The URLs that serve `index.html`.
    private static let pages: Set = [
        "/", "/topics", "/groups", "/transactions", "/jobs", "/dashboards", "/topic", "/group",
        "/job", "/dashboard", "/login", "/sql", "/brokers", "/workers", "/security", "/schemas",
        "/schema",
    ]
    private static let contentTypes: [Substring: String] = [
        "html": "text/html", "js": "text/javascript", "css": "text/css", "svg": "image/svg+xml",
        "json": "application/json",
    ]

    /// A directory that replaces the embedded copy of our own files, for development.
    private let directory: String?

    package init(directory: String?) { self.directory = directory }

    package func response(to request: HTTPRequest) throws(APIError) -> HTTPResponse {
        guard let name = Self.fileName(of: request.path), let body = contents(of: name) else {
            throw APIError(404, "page not found; start at /")
        }
        guard ["GET", "HEAD"].contains(request.method) else { throw .wrongMethod(allowed: "GET") }
        let type = name.split(separator: ".").last.flatMap { Self.contentTypes[$0] }
        let tag = "\"\(SHA256Digest.of(body).prefix(32))\""
        let isCached = request.header("if-none-match") == tag
        var response = HTTPResponse(
            status: isCached ? 304 : 200, contentType: "\(type ?? "text/plain"); charset=utf-8",
            body: isCached ? [] : body)
        response.headers = [("ETag", tag), ("Cache-Control", "no-cache")]
        return response
    }

    private static func fileName(of path: String) -> String? {
        if pages.contains(path) { return "index.html" }
        if path == "/favicon.ico" { return "favicon.svg" }
        guard path.hasPrefix("/assets/") else { return nil }
        let name = path.trimmingPrefix("/assets/")
        let isPlain = name.split(separator: "/", omittingEmptySubsequences: false).allSatisfy {
            !$0.isEmpty && $0.first != "." && $0.utf8.allSatisfy(\.isNameCharacter)
        }
        return isPlain ? String(name) : nil
    }

    private func contents(of name: String) -> [UInt8]? {
        if let directory, !name.hasPrefix("chart."), !name.hasPrefix("codemirror.") {
            return try? readFile("\(directory)/\(name)", bytesMax: 4 << 20)
        }
        return embeddedAssets.first { $0.path == name }?.text.withUTF8Buffer { Array($0) }
    }
}
