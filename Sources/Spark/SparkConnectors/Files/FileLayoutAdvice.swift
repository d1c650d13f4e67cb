internal import MillraceConnectors
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues

extension FileOptions {
    /// Says which option is missing if the start of a file shows that Spark's rules misread it.
    /// - Parameter fields: The columns in the file; nil if they are taken from its first line.
    func advice(forHead head: Bytes, of url: String, fields: [SQLField]?) -> String? {
        guard self["linesep"] == nil, let records = try? records(isRead: true) else { return nil }
        guard format == .csv else {
            return !readsWholeFiles && JSONLayout(head) == .document
                ? "\(url) is a JSON document that spans lines, but each line is read as a record; "
                    + "set the option multiLine" : nil
        }

        let separator = records.quoting.separator
        guard separator.count == 1, separator[0] < 0x80 else { return nil }
        let layout = CSVLayout(
            head, columns: fields?.map(\.name).filter { $0 != records.corruptRecordName },
            hasHeader: flag("header"), separator: separator[0], comment: self["comment"]?.utf8.first
        )

        return switch layout {
        case .separator(let other):
            "\(url) is read as one column; if \(other.debugDescription) separates its values, set "
                + "the option sep"
        case .title(let lines):
            "\(url) seems to have a title above its header in line \(lines + 1), but the title is "
                + "read as the header; remove the lines above the header"
        case nil: nil
        }
    }
}
