/// How a database sink changes its table.
public enum DatabaseWriteMode: Hashable, Sendable {
    /// Inserts every element as a new row. Deletions of keys are ignored.
    case append
    /// Inserts a row, or updates the row that has the same values in the `key` fields. When the job
    /// deletes a key, the sink deletes its row.
    case upsert(key: [String])

    /// The key fields; empty for `append`.
    package var key: [String] {
        if case .upsert(let key) = self { key } else { [] }
    }

    /// The mode as `plan` and `job describe` show it.
    package var summary: String {
        self == .append ? "append" : "upsert by \(key.joined(separator: ", "))"
    }

    /// Why the mode cannot be used.
    package var problem: String? {
        if self == .upsert(key: []) { return "upsert requires at least one key field" }
        return Set(key).count == key.count ? nil : "the upsert key names a field more than once"
    }
}
