internal import MillraceBase

/// A request, its path percent-decoded.
package struct HTTPRequest: Sendable {
    /// `GET`, `HEAD`, `POST`, `PUT` or `DELETE`; a deferred handler also sees other methods.
    package var method: String
    package var path: String
    /// The components of the path, decoded one by one, so that they may contain slashes.
    package var pathComponents: [String] = []
    /// Names and values in their order, percent-decoded.
    package var query: [(name: String, value: String)]
    package var body: [UInt8]
    /// The client's address.
    package var peer: String
    /// Lowercase names and their values, in the order received.
    package var headers: [(name: String, value: String)] = []

    package init(
        method: String, path: String, query: [(name: String, value: String)] = [],
        body: [UInt8] = [], peer: String
    ) {
        (self.method, self.path, self.query, self.body, self.peer) =
            (method, path, query, body, peer)
    }

    /// The first value of a query's name.
    package func queryValue(_ name: String) -> String? { query.first { $0.name == name }?.value }

    /// The value of the header with this lowercase name. Repeated headers are joined with commas.
    package func header(_ name: String) -> String? {
        let values = headers.filter { $0.name == name }.map(\.value)
        return values.isEmpty ? nil : values.joined(separator: ", ")
    }

    /// Splits and decodes what stands behind `?`. A name without `=` has an empty value.
    static func query(_ text: String) -> [(name: String, value: String)] {
        text.split(separator: "&").map { pair in
            let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let texts = parts.map { PercentEncoding.decodedText($0.utf8, isForm: true) }
            return (name: texts[0], value: texts.count > 1 ? texts[1] : "")
        }
    }
}

/// An answer.
package struct HTTPResponse: Sendable {
    package var status: Int
    package var contentType: String
    package var body: [UInt8]
    package var headers: [(name: String, value: String)] = []

    package init(
        status: Int = 200, contentType: String = "text/plain; charset=utf-8", body: [UInt8]
    ) {
        (self.status, self.contentType, self.body) = (status, contentType, body)
    }

    package init(
        status: Int = 200, contentType: String = "text/plain; charset=utf-8", text: String
    ) {
        self.init(status: status, contentType: contentType, body: Array(text.utf8))
    }
}
