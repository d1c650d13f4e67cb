internal import MillraceClient
internal import MillraceProtocol
internal import MillraceStreams
package import QueryHost
internal import SQLConnectors
package import SQLLanguage
internal import SQLPython

/// Gives a script the cluster's topics, the connectors and Python.
package final class ShellEnvironment: ScriptEnvironment {
    private let cluster: Cluster
    private let directory: String

    package init(cluster: Cluster, directory: String) {
        self.cluster = cluster
        self.directory = directory
    }

    package func inferredDeclaration(of topic: String) throws(ScriptError) -> String? {
        try inferredDeclaration(of: topic, hasAllVersions: false, including: [])
    }

    /// - Parameter records: are added to the sample.
    func inferredDeclaration(
        of topic: String, hasAllVersions: Bool, including records: [SamplePosition]
    ) throws(ScriptError) -> String? {
        let values: [[UInt8]]?
        do {
            values = try cluster.sample(
                topic, recordsPerEnd: SchemaInference.recordsPerEnd, including: records)
        } catch {
            throw ScriptError(
                "table '\(topic)' is not declared, and its topic cannot be read: \(error.message)")
        }
        guard let values else { return nil }
        let isCompacted = isCompacted(topic)
        let registered = try SchemaInference.registeredDeclaration(
            ofTopic: topic, values: values, isCompacted: isCompacted,
            hasAllVersions: hasAllVersions, registry: .ofShell, warn: { Console.warn($0) })
        if let registered { return registered }
        if SchemaInference.seemFramed(values) {
            Console.warn(
                "the records of topic \(topic) seem to have schema IDs; to get their columns, name "
                    + "the producer's registry with --schema-registry URL")
        }
        return try SchemaInference.declaration(
            ofTopic: topic, values: values, isCompacted: isCompacted)
    }

    package func registeredFormat(of topic: String) throws(ScriptError) -> String? {
        try SchemaInference.registeredFormat(ofTopic: topic, registry: .ofShell)
    }

    private func isCompacted(_ topic: String) -> Bool {
        do {
            let configs = try cluster.call { try await $0.describeConfigs(of: .topic(topic)) }
            return configs.first { $0.name == "cleanup.policy" }?.value?.contains("compact") == true
        } catch {
            Console.warn(
                "cannot tell whether topic \(topic) is compacted, so each record is a row; declare "
                    + "it with CREATE TABLE to avoid this warning (\(error.message))")
            return false
        }
    }

    package func topicNames() -> [String] {
        do {
            let topics = try cluster.call { admin in try await admin.listTopics() }
            return topics.filter { !$0.isInternal }.compactMap(\.name)
                .filter { !$0.hasPrefix("__") }.sorted()
        } catch {
            if !Interrupt.isSet { Console.warn("cannot list topics: \(error.message)") }
            return []
        }
    }

    package func check(_ table: TableDefinition) throws(ScriptError) -> [String] {
        try SQLTables.check(table)
    }

    package func pythonFunction(
        _ name: String, path: String, settings: QuerySettings
    ) throws(ScriptError) -> PythonFunction {
        try PythonRuntime(directory: directory, settings: settings).function(name, path: path)
    }
}
