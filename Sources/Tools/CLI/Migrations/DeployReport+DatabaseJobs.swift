internal import CommandIO
internal import Deployment
internal import MillraceClient
internal import Workers

extension DeployReport {
    /// Lists the running jobs whose database may be refused after the upgrade.
    func warnAboutDatabaseJobs() {
        guard survey.plan?.beginsToVerifyDatabases == true else { return }
        let subject: String
        do throws(CLIError) {
            let jobs = try databaseJobs()
            guard !jobs.isEmpty else { return }
            subject = "these jobs may be refused: \(jobs.joined(separator: ", "))"
        } catch {
            subject = "any job with a database may be refused (\(error.message))"
        }
        Terminal.warning(
            "after the upgrade, a password goes only to a verified database server, so \(subject)"
                + "; to accept an unverified server, write its host name into "
                + "\(cluster.directory)/secrets/JOB/MILLRACE_UNVERIFIED_DATABASES")
    }

    /// A program computes its options, so any mention of a store counts. Swift jobs reach only
    /// PostgreSQL, which they have always verified, except with `ssl=true`.
    private func databaseJobs() throws(CLIError) -> [String] {
        let pool = try JobPoolCommand.pool(ClusterTarget.administrator(of: cluster, invocation))
        let jobs = try blocking { () async throws(ClientError) in try await pool.jobs() }
        let downloads = try JobDownloads(from: pool)
        defer { downloads.remove() }

        let stores = [
            "jdbc:", "jdbc(", "jdbc'", "jdbc\"", "mongo", "es.nodes", "es_nodes", "'elasticsearch",
            "opensearch", "ssl=true",
        ]
        var names: [String] = []
        for job in jobs {
            guard case .success(let record) = job.record, record.processes > 0,
                record.isFinished != true
            else { continue }
            var bytes = Array(record.arguments.joined(separator: " ").utf8)
            if record.isBundle { bytes += try downloads.executable(of: record).bytes }
            if stores.contains(where: { bytes.firstRange(of: Array($0.utf8)) != nil }) {
                names.append(job.name)
            }
        }
        return names
    }
}
