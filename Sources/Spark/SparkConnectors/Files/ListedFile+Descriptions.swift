internal import MillraceBase
internal import MillraceConnectors
internal import SQLValues
internal import SparkWire

// How columns and errors describe a file.
extension ListedFile {
    private var escapedURL: String { PercentEncoding.uri.encoded(url) }

    var inputFileName: String {
        url.hasPrefix("file:") ? "file://" + escapedURL.dropFirst(5) : escapedURL
    }

    /// The fields of `_metadata` that all formats have. A file is always one block.
    var metadata: [SQLValue] {
        [
            .string(escapedURL), .string(escapedURL.pathNames.last ?? ""), .integer(entry.size),
            .integer(0), .integer(entry.size), entry.modified.map { .integer($0 &* 1000) } ?? .null,
        ]
    }

    func malformed(at record: String, cause: String = "fix it") -> SparkError {
        SparkError(
            .runtime,
            "[FAILED_READ_FILE.NO_HINT] [MALFORMED_RECORD_IN_PARSING] \(record) of \(url) "
                + "is malformed or does not fit the schema: \(cause), or set the option mode to "
                + "PERMISSIVE or DROPMALFORMED")
    }
}

extension FileTable {
    /// Handles a file that was removed after it was listed.
    func skipMissing(_ url: String) throws(SparkError) {
        guard !options.flag("ignoremissingfiles") else {
            return warn("skipping the missing file \(url)")
        }
        throw SparkError(
            .runtime,
            "[FAILED_READ_FILE.FILE_NOT_EXIST] \(url) was removed after the DataFrame was "
                + "defined; define the DataFrame again, or set the option ignoreMissingFiles"
                + (access.isOfExecutor && url.hasPrefix("file:")
                    ? "; if the file exists, \(SharedPaths.remedy)" : ""))
    }
}
