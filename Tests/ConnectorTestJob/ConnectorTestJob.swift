import Millrace

/// The jobs of the end-to-end connector tests. `--param case=NAME` selects one.
@main struct ConnectorTestJob: StreamJob {
    func build(_ job: Job) throws {
        switch try job.parameters.string("case") {
        case "runtime": try RuntimeCase.build(job)
        case "schemas": SchemaCase.build(job)
        case "kinesis": try Self.kinesis(job)
        case "postgres": try Self.postgres(job)
        case "postgres-changes": try Self.postgresChanges(job)
        case "read-files": try Self.readFiles(job)
        case "s3-copy": try S3Case.build(job)
        case "file-formats": try Self.fileFormats(job)
        case "file-faults": try Self.fileFaults(job)
        case "iceberg": try Self.iceberg(job)
        case let name: throw ConnectorError("unknown case '\(name)'")
        }
    }
}
