internal import MillraceBase
internal import SparkPlans
internal import SparkWire
internal import Synchronization

/// Converts errors to gRPC statuses from which the client raises PySpark's exceptions.
final class ErrorReporter: Sendable {
    /// A longer message may be truncated in the status, so the client fetches it separately.
    private static let inlineBytesMax = 700

    private let recent = Mutex<[(id: String, error: SparkError)]>([])

    /// The code is always INTERNAL, because the client retries UNAVAILABLE for ten minutes.
    func status(of error: SparkError) -> GRPCStatus {
        var metadata = ["classes": "[\"\(error.javaClass)\"]"]
        metadata["errorClass"] = error.condition
        metadata["sqlState"] = error.sqlState
        if error.message.utf8.count > Self.inlineBytesMax {
            let id = Uuid.random().standardText
            recent.withLock { $0 = $0.suffix(31) + [(id, error)] }
            metadata["errorId"] = id
        }
        return GRPCStatus(
            .internalError, error.message,
            info: .init(reason: error.javaClass, domain: "org.apache.spark", metadata: metadata))
    }

    /// The response is empty if the error is no longer stored.
    func details(of id: String) -> MessageWriter<Proto.FetchErrorDetailsResponse> {
        MessageWriter { response in
            guard let error = recent.withLock({ $0.first { $0.id == id } })?.error else { return }
            response.add(.rootErrorIdx, int: 0)
            response.add(.errors, as: Proto.FetchErrorDetailsResponse.Error.self) {
                $0.add(.errorTypeHierarchy, string: error.javaClass)
                $0.add(.message, string: error.message)
            }
        }
    }
}

extension SparkError {
    /// Spark's error condition, such as `DIVIDE_BY_ZERO`, if the message starts with one.
    var condition: String? {
        guard message.hasPrefix("[") else { return nil }
        let name = message.dropFirst().prefix { $0.isUppercase || "_.0123456789".contains($0) }
        return !name.isEmpty && message.dropFirst(name.count + 1).first == "]" ? String(name) : nil
    }

    /// The class that Spark would throw, which selects the Python exception.
    var javaClass: String {
        switch kind {
        case .parse: Self.parseClass
        case .analysis: classOfCondition ?? "org.apache.spark.sql.AnalysisException"
        case .unsupported: "java.lang.UnsupportedOperationException"
        case .illegalArgument: "java.lang.IllegalArgumentException"
        case .streamingQuery: "org.apache.spark.sql.streaming.StreamingQueryException"
        case .python: Self.pythonClass
        case .runtime: classOfCondition ?? Self.runtimeClass
        }
    }

    private static let parseClass = "org.apache.spark.sql.catalyst.parser.ParseException"
    private static let pythonClass = "org.apache.spark.api.python.PythonException"
    private static let runtimeClass = "org.apache.spark.SparkRuntimeException"
    private static let dateTimeClass = "java.time.DateTimeException"

    /// Conditions that have their own class, whether they arise while planning or running.
    private var classOfCondition: String? {
        switch condition?.prefix(while: { $0 != "." }) {
        case "PARSE_SYNTAX_ERROR", "PARSE_EMPTY_STATEMENT", "UNSUPPORTED_DATATYPE",
            "INVALID_TYPED_LITERAL", "DUPLICATE_CLAUSES":
            Self.parseClass
        case "DIVIDE_BY_ZERO", "REMAINDER_BY_ZERO", "INTERVAL_DIVIDED_BY_ZERO", "CAST_OVERFLOW",
            "ARITHMETIC_OVERFLOW", "BINARY_ARITHMETIC_OVERFLOW", "INTERVAL_ARITHMETIC_OVERFLOW",
            "NUMERIC_VALUE_OUT_OF_RANGE", "NUMERIC_OUT_OF_SUPPORTED_RANGE", "DATETIME_OVERFLOW",
            "CAST_OVERFLOW_IN_TABLE_INSERT":
            "java.lang.ArithmeticException"
        case "CAST_INVALID_INPUT": classOfInvalidCast
        case "CANNOT_PARSE_TIMESTAMP", "DATETIME_FIELD_OUT_OF_BOUNDS", "INVALID_TIMEZONE",
            "INVALID_FRACTION_OF_SECOND":
            Self.dateTimeClass
        case "INVALID_ARRAY_INDEX", "INVALID_ARRAY_INDEX_IN_ELEMENT_AT":
            "java.lang.ArrayIndexOutOfBoundsException"
        case "INVALID_INDEX_OF_ZERO", "NULL_MAP_KEY", "DUPLICATED_MAP_KEY", "USER_RAISED_EXCEPTION":
            Self.runtimeClass
        case "CONVERSION_INVALID_INPUT", "ILLEGAL_DAY_OF_WEEK", "INVALID_INTERVAL_FORMAT":
            "java.lang.IllegalArgumentException"
        case "PYTHON_EXCEPTION": Self.pythonClass
        case "SQL_CONF_NOT_FOUND": "org.apache.spark.SparkNoSuchElementException"
        case "MALFORMED_RECORD_IN_PARSING", "SCALAR_SUBQUERY_TOO_MANY_ROWS":
            "org.apache.spark.SparkException"
        default: nil
        }
    }

    /// Spark chooses the class by the target type, which the message names after "be cast to".
    private var classOfInvalidCast: String {
        let target = message.ranges(of: "be cast to ").last.map { message[$0.upperBound...] } ?? ""
        let name = target.drop { $0 == "\"" }.uppercased()
        if name.hasPrefix("DATE") || name.hasPrefix("TIME") { return Self.dateTimeClass }
        return name.hasPrefix("BOOLEAN") ? Self.runtimeClass : "java.lang.NumberFormatException"
    }
}
