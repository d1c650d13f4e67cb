public import MillraceStreams
internal import Synchronization

/// The part of a `FileSourceFormat` that does not depend on the element type.
@usableFromInline
package struct FileSyntax: Sendable {
    let name: String
    var problem: String?
    let makeParser: @Sendable () -> any FileParser

    @usableFromInline package static var text: FileSyntax {
        FileSyntax(name: "text") { TextFileParser() }
    }

    @usableFromInline
    package static func json(of type: any Decodable.Type) -> FileSyntax {
        let hasFields = (try? RowSchema(type)).map { !isSingleValue($0, type) } ?? false
        return FileSyntax(name: "JSON Lines") { JSONLinesParser(expectsObjects: hasFields) }
    }

    @usableFromInline
    package static func csv(of type: any Decodable.Type, _ options: CSVReadOptions) -> FileSyntax {
        var (schema, problem) = (RowSchema(columns: []), options.problem)
        do { schema = try RowSchema(type) } catch { problem = "\(error)" }
        if isSingleValue(schema, type) {
            problem = "CSV rows cannot be read as \(type); use a struct with a field per column"
        }
        var syntax = csv(schema, options)
        syntax.problem = problem
        return syntax
    }

    package static func csv(_ schema: RowSchema, _ options: CSVReadOptions) -> FileSyntax {
        FileSyntax(name: "CSV") { CSVParser(schema, options) }
    }

    /// Whether the column `value` stands for the whole element instead of one of its fields.
    private static func isSingleValue(_ schema: RowSchema, _ type: any Decodable.Type) -> Bool {
        guard schema.columns.map(\.name) == ["value"] else { return false }
        do {
            _ = try type.init(from: FieldRequest())
            return true
        } catch { return !(error is FieldRequest) }
    }

    /// A decoder that throws itself when a type requests fields.
    private struct FieldRequest: Decoder, Error {
        var codingPath: [any CodingKey] { [] }
        var userInfo: [CodingUserInfoKey: Any] { [:] }
        func container<Key>(keyedBy _: Key.Type) throws -> KeyedDecodingContainer<Key> {
            throw self
        }
        func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw ConnectorError("") }
        func singleValueContainer() throws -> any SingleValueDecodingContainer {
            throw ConnectorError("")
        }
    }
}

/// A fault in a file's content. It lasts until the file or the job's options change.
struct BadFile: Error {
    /// The cause and the fix, without the file's name.
    let text: String
    let line: Int?

    init(_ text: String, line: Int? = nil) { (self.text, self.line) = (text, line) }
}

/// The faults found so far. They outlive a reader, so that a retry does not read a large damaged
/// file again.
final class KnownBadFiles: Sendable {
    let faults = Mutex<[FileEntry: BadFile]>([:])
}

/// The connector behind `Job.files`.
@usableFromInline
package struct FileSource: SourceConnector {
    let location: FileLocation
    let syntax: FileSyntax
    let pattern: FilePattern?
    let pollInterval: Duration
    let encoding: FileEncoding
    let readsAppendedLines: Bool
    let continuesPastBadFiles: Bool
    let badFiles = KnownBadFiles()
    /// How long a file must stay unchanged before it is read.
    package var settleTime = Duration.milliseconds(100)
    /// How long a file is remembered after it has left the listing.
    package var secondsRemembered = 24 * 3600
    /// The most records and blank lines that one poll reads.
    package var recordsPerPoll = Int.max

    @usableFromInline
    package init(
        _ location: FileLocation, _ syntax: FileSyntax, matching: String? = nil,
        pollInterval: Duration = .seconds(1), encoding: FileEncoding = .utf8,
        readsAppendedLines: Bool = false, continuesPastBadFiles: Bool = false
    ) {
        (self.location, self.syntax, self.pollInterval) = (location, syntax, pollInterval)
        (self.encoding, self.readsAppendedLines) = (encoding, readsAppendedLines)
        (self.continuesPastBadFiles, pattern) = (
            continuesPastBadFiles, matching.map(FilePattern.init)
        )
    }

    @usableFromInline package var problem: String? {
        guard pollInterval > .zero, pollInterval <= .seconds(86_400) else {
            return "pollInterval must be positive and at most 24 hours, not \(pollInterval)"
        }
        return location.problem ?? syntax.problem ?? pattern?.problem
    }

    @usableFromInline package var summary: String {
        "\(syntax.name) files in \(location)" + (pattern.map { " matching \($0.text)" } ?? "")
    }

    @usableFromInline
    package func open(_ context: ConnectorContext, checkpoint: [String: [UInt8]]) throws
        -> FileReader
    {
        try FileReader(self, context, checkpoint: checkpoint)
    }
}
