internal import MillraceBase
internal import MillraceNet

/// Guards the pages that name topics, groups, jobs and users. Loopback needs no token.
package struct MetricsToken: Sendable {
    private let file: String

    /// - Parameter file: It is read for each request, so a new token needs no restart.
    package init(file: String) { self.file = file }

    package static var refusal: HTTPResponse {
        var response = HTTPResponse(
            status: 401,
            text: "outside loopback, send the header 'Authorization: Bearer TOKEN' with the "
                + "token in the file that millrace.http.token.file names\n")
        response.headers = [("WWW-Authenticate", "Bearer")]
        return response
    }

    package func admits(_ request: HTTPRequest) -> Bool {
        if IPAddress(request.peer)?.isLoopback == true { return true }
        let words = request.header("authorization")?.split(separator: " ") ?? []
        guard words.count == 2, words[0].lowercased() == "bearer", let token else { return false }
        // The time to compare digests reveals nothing of the token.
        return SHA256Digest.of(Array(words[1].utf8)) == SHA256Digest.of(Array(token.utf8))
    }

    /// The first word of the file.
    private var token: Substring? {
        let bytes = SystemFiles.read(file, limit: 4096, waits: false) ?? []
        return String(decoding: bytes, as: UTF8.self)
            .split { $0.isWhitespace || $0 == "\u{FEFF}" }.first
    }
}
