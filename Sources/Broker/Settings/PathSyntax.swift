internal import Glibc

/// Finds shell or comment syntax in a path setting. Properties files do not interpret it, so the
/// data would end up in a directory named `~` or `data # disk`.
package enum PathSyntax {
    /// Checks one path.
    /// - Returns: a warning if the path has such syntax but exists under its literal name.
    /// - Throws: if it has such syntax and does not exist.
    package static func check(_ path: String, key: String) throws(ConfigError) -> String? {
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        for index in parts.indices.reversed() {
            guard let syntax = syntax(in: parts[index], isFirst: index == 0) else { continue }
            let literal = parts[...index].joined(separator: "/")
            guard access(literal, F_OK) == 0 else {
                throw ConfigError(
                    "\(key): the path \(path) contains \(syntax), which a settings file does not "
                        + "interpret: write the plain path, or create it first if the name is "
                        + "intended")
            }
            return "\(key): the path \(path) contains \(syntax); it exists and is used literally"
        }
        return nil
    }

    private static func syntax(in part: Substring, isFirst: Bool) -> String? {
        if isFirst, part.hasPrefix("~") { return "a ~" }
        let isWindowsVariable = part.count > 2 && part.hasPrefix("%") && part.hasSuffix("%")
        if part.contains("$") || part.contains("`") || isWindowsVariable { return "a variable" }
        if [" #", "\t#", " ;", " !"].contains(where: { part.contains($0) }) { return "a comment" }
        if part.hasSuffix(";") { return "a trailing semicolon" }
        let ends = [part.first, part.last].compactMap { $0 }
        if ends.contains(where: { "\"'“”‘’".contains($0) }) { return "quotes" }
        let hasControl = part.unicodeScalars.contains {
            [.control, .format].contains($0.properties.generalCategory)
        }
        if hasControl || ends.contains(where: \.isWhitespace) {
            return "stray whitespace or an invisible character"
        }
        return nil
    }
}
