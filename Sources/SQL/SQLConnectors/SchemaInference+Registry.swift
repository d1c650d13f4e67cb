internal import MillraceSchemaClient
internal import MillraceSchemaFormats
internal import MillraceSchemas
package import MillraceStreams
internal import SQLEngine
package import SQLLanguage

extension SchemaInference {
    /// The `CREATE TABLE` statement for a topic whose records have schema IDs, or nil.
    /// - Parameter values: as for `declaration`. A header that names the schema precedes its value.
    package static func registeredDeclaration(
        ofTopic topic: String, values: [[UInt8]], isCompacted: Bool, registry: RegistryAccess?
    ) throws(ScriptError) -> String? {
        func key(_ value: [UInt8]) -> SchemaKey? {
            value.withUnsafeBufferPointer { SchemaKey($0, header: $0) }
        }
        // Small integers also start with zeros.
        let framed = values.filter { key($0) ?? .id(0) != .id(0) }
        guard 2 * framed.count >= values.count else { return nil }
        do {
            let client = try RegistryFormat(.avro).client(registry)
            var (schema, message) = (RecordSchema?.none, String?.none)
            var tried: Set<SchemaKey> = []
            for value in framed.reversed() where schema == nil && tried.count < 10 {
                guard let key = key(value), tried.insert(key).inserted else { continue }
                let reader = FramedReader()
                schema = try client.schema(key)
                reader.schemas[key] = schema
                let wire = value.withUnsafeBufferPointer {
                    try? reader.open($0, header: $0).decoder?.schema
                }
                message = wire.map { $0.nodes[$0.root].name }
            }
            do throws(RegistryError) { schema = try client.schema(subject: "\(topic)-value") } catch
            {
                guard error.code == 40401 else { throw error }
            }
            guard let schema else { return nil }
            let value = try schema.column(
                message: schema.messages.first { $0.name == message }?.name)
            let fields = (value.fields ?? [value]).map { SQLField($0.name, SQLType($0)) }
            return statement(
                topic, fields: fields, format: schema.language.formatName, isCompacted: isCompacted)
        } catch {
            if error as? RegistryError == RegistryClient.notConfigured { return nil }
            throw ScriptError("cannot find the columns of topic '\(topic)': \(error)")
        }
    }

    /// The format of the subject `TOPIC-value`; nil without that subject or without a registry.
    package static func registeredFormat(ofTopic topic: String, registry: RegistryAccess?)
        throws(ScriptError) -> String?
    {
        do {
            return try RegistryFormat(.avro).client(registry).schema(subject: "\(topic)-value")
                .language.formatName
        } catch {
            if error == RegistryClient.notConfigured || error.code == 40401 { return nil }
            throw ScriptError(
                "cannot tell whether topic '\(topic)' has a schema (\(error)); declare it "
                    + "with CREATE TABLE"
            )
        }
    }

    /// Whether most values seem to have a schema registry's prefix.
    package static func seemFramed(_ values: [[UInt8]]) -> Bool {
        2 * values.count { $0.count > 5 && $0.starts(with: [0, 0]) && $0[3] | $0[4] != 0 }
            > values.count
    }
}
