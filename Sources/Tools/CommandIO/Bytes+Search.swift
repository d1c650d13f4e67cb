extension [UInt8] {
    /// Whether the text occurs in these bytes, which may be a whole executable.
    package func contains(text: String) -> Bool {
        let wanted = Array(text.utf8)
        return indices.contains { self[$0] == wanted.first && self[$0...].starts(with: wanted) }
    }
}
