/// An error that the client raises as a PySpark exception.
package struct SparkError: Error, Hashable, CustomStringConvertible {
    /// Selects the Python exception.
    package enum Kind: Hashable, Sendable {
        case analysis, parse, unsupported, illegalArgument, streamingQuery, python, runtime
    }

    package var kind: Kind
    /// The cause and the fix. It may start with Spark's error condition, as in
    /// `[DIVIDE_BY_ZERO] …`.
    package var message: String

    package init(_ kind: Kind, _ message: String) {
        self.kind = kind
        self.message = message
    }

    /// The error of work that was interrupted.
    package static let interrupted = SparkError(
        .runtime, "[OPERATION_CANCELED] The operation was canceled.")

    /// Refuses a feature.
    package static func unsupported(_ feature: String, instead advice: String) -> SparkError {
        SparkError(.unsupported, "Millrace does not support \(feature); \(advice)")
    }

    /// The feature and the advice for a plugin's message.
    package static func plugin(
        _ message: ProtoMessage<Google.AnyMessage>
    ) -> (feature: String, advice: String) {
        let type = message.string(.typeURL)?.split(separator: "/").last ?? ""
        return ("the Spark Connect plugin '\(type)'", "use the DataFrame API")
    }

    package var description: String { message }
}
