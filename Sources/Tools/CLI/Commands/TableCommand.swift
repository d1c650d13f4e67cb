internal import CommandIO
internal import MillraceClient
internal import Workers

/// `millrace table create`: submits or upgrades the SQL job that copies a topic to Iceberg.
enum TableCommand {
    static let create = Command(
        path: ["table", "create"], summary: "Keep a topic as an Iceberg table",
        details: """
            Submits the job table-TOPIC, which writes the topic's committed records to the table \
            default.TOPIC, from the first offset on. The columns come from the schema registry or \
            from a sample of the records. Records that do not fit go to the job's errors topic.

            millrace job describe names each field that has no column, and the command that adds \
            it. The job then keeps its position and its options.

              millrace table create orders --warehouse /data/lake
              millrace table create orders --warehouse s3://lake --option aws.region=eu-west-1
            """,
        arguments: [Argument("topic", "Topic name")],
        flags: [
            Flag(
                "warehouse", .text("LOCATION"),
                "Write to this directory, s3:// or gs:// URL, or warehouse of --catalog"),
            Flag("catalog", .text("URL"), "Register the table in this REST catalog"),
            Flag("interval", .duration, "Commit at this interval (default: 60s)"),
            Flag(
                "option", .text("KEY=VALUE"), repeated: true,
                "Set an option of the iceberg connector"),
            Flag(
                "new-fields", .choice(["warn", "stop"]),
                "Drop a field without a column and warn, or stop until it has one (default: stop)"),
            Flag(
                "sample", .text("PARTITION:OFFSET"), repeated: true,
                "Also take the columns from this record"),
            Flag("name", .text("NAME"), "Set the job name (default: table-TOPIC)"),
            Flag("on", .text("WORKER"), "Run the job only on this worker (default: any)"),
            Flag("print", "Print the SQL script instead of submitting it"),
            SharedFlags.schemaRegistry,
        ], isClient: true, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let topic = invocation.argument(0) ?? ""
        let options = try options(invocation)
        let name = invocation.text("name") ?? "table-" + topic.replacing(".", with: "-")
        let records = try records(invocation)
        let pool = try JobPoolCommand.pool(invocation)
        let downloads = try JobDownloads(from: pool)
        defer { downloads.remove() }

        var bundle = ""
        let lookup = try blocking { () async throws(ClientError) in try await pool.find(name) }
        if case .found(.success(let record)) = lookup, record.isBundle == true {
            bundle = try downloads.path(of: record)
        } else if !invocation.has("warehouse"), !invocation.has("catalog") {
            throw .usage("give --warehouse with a directory or a bucket, or --catalog with a URL")
        }
        let script = try SQLProgram.output(
            of: ["table-script", topic, bundle, records] + options + ["--"]
                + invocation.prepareSQLProgram(),
            failure: "job \(name) was not submitted")
        guard !invocation.has("print") else {
            Terminal.write(String(decoding: script, as: UTF8.self))
            return .done
        }
        let path = try downloads.add("table.sql", script)
        guard bundle.isEmpty else {
            return try JobUpgradeCommand.run(
                invocation.without(flag: "interval").with(arguments: [name, path]))
        }
        return try JobPoolCommand.submit(
            invocation.without(flag: "interval").with(arguments: [path], flags: ["name": [name]]))
    }

    /// The values of `--sample`, separated by commas.
    private static func records(_ invocation: Invocation) throws(CLIError) -> String {
        for text in invocation.all("sample") {
            let parts = text.split(separator: ":", omittingEmptySubsequences: false)
            guard parts.count == 2, parts.allSatisfy({ Int64($0) ?? -1 >= 0 }) else {
                throw .usage("--sample \(text) is not valid; use PARTITION:OFFSET, such as 0:1200")
            }
        }
        return invocation.all("sample").joined(separator: ",")
    }

    /// The options of the script's two tables, as `KEY=VALUE`.
    private static func options(_ invocation: Invocation) throws(CLIError) -> [String] {
        var options = try invocation.pairs("option").map { "\($0.key)=\($0.value)" }
        if let url = invocation.text("catalog") { options += ["catalog-type=rest", "uri=\(url)"] }
        if let action = invocation.text("new-fields") {
            options.append("scan.new-fields=\(action)")
        }
        if let name = invocation.text("name") { options.append("scan.new-fields.job=\(name)") }
        if let interval = invocation.duration("interval") {
            options.append("sink.commit-interval=\(Int(interval / .milliseconds(1))) ms")
        }
        guard var warehouse = invocation.text("warehouse") else { return options }
        guard !warehouse.isEmpty else { throw .usage("--warehouse must not be empty") }
        while warehouse.count > 1, warehouse.hasSuffix("/") { warehouse.removeLast() }
        if !invocation.has("catalog"), !warehouse.hasPrefix("/"), !warehouse.contains(":"),
            let current = SystemFiles.workingDirectory
        {
            warehouse = "\(current)/\(warehouse.trimmingPrefix("./"))"
        }
        return options + ["warehouse=\(warehouse)"]
    }
}
