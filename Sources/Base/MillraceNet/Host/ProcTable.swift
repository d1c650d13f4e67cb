internal import Glibc

/// A file of /proc whose columns are separated by spaces.
enum ProcTable {
    /// Empty if the file cannot be read.
    static func rows(of path: String) -> [[Substring]] {
        guard let file = fopen(path, "re") else { return [] }
        var buffer: UnsafeMutablePointer<CChar>?
        var capacity = 0
        defer { _ = (free(buffer), fclose(file)) }

        var rows: [[Substring]] = []
        while getline(&buffer, &capacity, file) > 0, let line = buffer {
            rows.append(String(cString: line).split(whereSeparator: \.isWhitespace))
        }
        return rows
    }
}
