extension String {
    /// Without spaces, tabs and line ends at both ends.
    package var trimmed: String {
        func isSpace(_ byte: UInt8) -> Bool { byte <= 0x20 }
        let bytes = utf8.drop(while: isSpace)
        guard let last = bytes.lastIndex(where: { !isSpace($0) }) else { return "" }
        return String(bytes[...last]) ?? self
    }
}
