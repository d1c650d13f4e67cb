internal import MillraceBase

/// A place in a script. Lines and columns count from 1; a column is a Unicode code point.
package struct SourcePosition: Hashable, Sendable {
    package var line: Int
    package var column: Int

    package init(line: Int, column: Int) {
        self.line = line
        self.column = column
    }
}

/// Why a script cannot run.
package struct ScriptError: Error, Hashable, CustomStringConvertible {
    /// The cause and the fix.
    package var message: String
    /// The offending token. A caller that knows it fills it in with `located(at:)`.
    package var position: SourcePosition?

    package init(_ message: String, at position: SourcePosition? = nil) {
        self.message = message
        self.position = position
    }

    /// An error for a name that is not among `known`, with the nearest one that is.
    package static func unknown(
        _ kind: String, _ name: String, among known: [String], at position: SourcePosition?
    ) -> ScriptError {
        var advice = nearest(to: name, among: known).map { "; did you mean '\($0)'?" }
        if advice == nil, (1...20).contains(known.count) {
            advice = "; use one of: " + known.joined(separator: ", ")
        }
        return ScriptError("unknown \(kind) '\(name)'\(advice ?? "")", at: position)
    }

    /// The error with a position, unless it has one.
    package func located(at position: SourcePosition?) -> ScriptError {
        ScriptError(message, at: self.position ?? position)
    }

    package var description: String {
        position.map { "\($0.line):\($0.column): \(message)" } ?? message
    }

    /// The candidate that the fewest edits lead to, ignoring letter case; nil if none is close.
    package static func nearest(to name: String, among candidates: [String]) -> String? {
        let wanted = Array(name.lowercased().utf8.prefix(64))
        let close = candidates.prefix(5000).compactMap { name -> (name: String, edits: Int)? in
            let letters = Array(name.lowercased().utf8.prefix(64))
            let count = editDistance(
                String(decoding: wanted, as: UTF8.self), String(decoding: letters, as: UTF8.self))
            guard count <= max(2, wanted.count / 3) else { return nil }
            // Two edits turn any short name into any other, so half of it must stay.
            let isSimilar =
                2 * count <= max(wanted.count, letters.count) || wanted.sorted() == letters.sorted()
            return isSimilar ? (name, count) : nil
        }
        return close.min { $0.edits < $1.edits }?.name
    }
}

/// The limits of a script. Each has its own error message.
package enum SQLLimits {
    package static let scriptBytes = 1 << 20
    /// A string or a nested value. A record of a file has the same limit.
    package static let valueBytes = 256 << 20
    /// The depth of expressions, types, queries and joins.
    package static let nesting = 200
    /// The columns of a query or a table, the fields of a ROW, and the arguments of a function.
    package static let columns = 10_000
    /// The fields of a type on all its levels.
    package static let nestedFields = 100_000
    /// The members of a JSON object for which a topic's schema is still inferred.
    package static let inferredFields = 1000
    /// The variables of a row pattern, and the values that one of its clauses reads.
    package static let patternValues = 1000
    package static let windowsPerRow = 10_000
    /// The nodes of one expression after views and abbreviations are expanded.
    package static let expressionSize = 200_000
    /// The longest chain of relations in a query, including those of its views.
    package static let planDepth = 1000
    /// The relations of a query, counting those of a view once for each use.
    package static let planSize = 20_000
    /// The stack that a thread needs to parse, plan or run a script at these limits.
    package static let stackBytes = 64 << 20
}
