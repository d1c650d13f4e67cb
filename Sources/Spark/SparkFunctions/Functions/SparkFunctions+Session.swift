internal import SQLValues

// Constants of the session.
extension SparkFunctions {
    static let session: [ScalarFunction] = [
        constant("spark_catalog", "CURRENT_CATALOG"),
        constant("default", "CURRENT_DATABASE", "CURRENT_SCHEMA"),
    ]

    private static func constant(_ value: String, _ names: String...) -> ScalarFunction {
        .spark(names: names) { call throws(ScriptError) in
            try call.expect(0...0)
            return .text(value)
        }
    }
}
