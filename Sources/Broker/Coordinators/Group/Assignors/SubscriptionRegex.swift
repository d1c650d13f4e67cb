import MillraceBase

/// A consumer's subscription by regular expression, in the syntax of RE2/J.
package struct SubscriptionRegex: Sendable {
    /// The reason for an INVALID_REGULAR_EXPRESSION error.
    package struct Invalid: Error, Equatable {
        package let message: String

        init(_ text: String, _ reason: String) {
            let shown = String(text.unicodeScalars.prefix(Self.shownMax))
            let ellipsis = shown.utf8.count < text.utf8.count ? "..." : ""
            message =
                "SubscribedTopicRegex `\(shown)\(ellipsis)` is not a valid regular expression: "
                + "\(reason)."
        }

        private static let shownMax = 200
    }

    package let text: String
    private let regex: LinearRegex

    private static let bytesMax = 8_192
    /// The steps that one resolution may take, since it runs on a shard thread.
    private static let stepsMax = 2_000_000

    package init(_ text: String) throws(Invalid) {
        guard text.utf8.count <= Self.bytesMax else {
            throw Invalid(text, "it is longer than \(Self.bytesMax) bytes")
        }
        var translator = RegexTranslator(text)
        let translated = try translator.translate()
        guard let regex = LinearRegex(translated) else {
            throw Invalid(text, "invalid syntax, or too many states or nested groups")
        }
        (self.text, self.regex) = (text, regex)
    }

    /// The names that the expression matches as a whole, in their original order.
    /// - Throws: if matching these names would take too long.
    package func matchingTopics(in names: some Sequence<String>) throws(Invalid) -> [String] {
        guard let matching = regex.filter(names, stepsMax: Self.stepsMax) else {
            throw Invalid(
                text, "it is too expensive to match against the cluster's topics; simplify it")
        }
        return matching
    }
}
