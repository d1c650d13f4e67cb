internal import MillraceBase

/// Suggests a correction for a mistyped name.
package enum NearestName {
    /// The name nearest to `text`, if it is near enough to be a typing error.
    package static func of(_ text: String, in names: [String]) -> String? {
        let typed = text.lowercased()
        let found = names.map {
            (name: $0, distance: editDistance(typed, $0.lowercased(), countsSwaps: true))
        }.min { $0.distance < $1.distance }
        guard let found else { return nil }
        let isPrefix = text.count >= 2 && found.name.hasPrefix(text)
        return found.distance <= max(1, typed.count / 3) || isPrefix ? found.name : nil
    }

    /// `: did you mean "x"?`, or nothing.
    package static func hint(_ text: String, in names: [String]) -> String {
        of(text, in: names).map { ": did you mean \"\($0)\"?" } ?? ""
    }
}
