/// What the planner needs from the world outside a script.
package protocol ScriptEnvironment {
    /// The `CREATE TABLE` statement that fits the topic with this name; nil if there is none.
    func inferredDeclaration(of topic: String) throws(ScriptError) -> String?
    /// The format of a topic that has a subject in the schema registry.
    func registeredFormat(of topic: String) throws(ScriptError) -> String?
    /// The topics that can be read without a declaration.
    func topicNames() -> [String]
    /// Checks a table's connector, format, options and metadata.
    /// - Returns: warnings.
    func check(_ table: TableDefinition) throws(ScriptError) -> [String]
    /// Reads the annotations of the Python function at `path`.
    func pythonFunction(
        _ name: String, path: String, settings: QuerySettings
    ) throws(ScriptError) -> PythonFunction
}

extension ScriptEnvironment {
    package func registeredFormat(of _: String) throws(ScriptError) -> String? { nil }
}
