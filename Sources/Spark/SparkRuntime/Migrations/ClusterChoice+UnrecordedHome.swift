// Millrace 0.3.0 kept the checkpoint of a URL on the default cluster, and did not record that. The
// query's first claim records the cluster that is found here; see `CheckpointHome`.
extension ClusterChoice {
    /// Nil if the default cluster is unavailable. It need not exist.
    func defaultCluster(holdsUnrecorded checkpoint: CheckpointLocation) -> Bool? {
        try? holds(command, checkpoint)
    }

    /// Whether only the default cluster has the checkpoint, and not the program's own.
    /// - Parameter servers: The address of the program's cluster.
    func isUnrecordedOnDefault(
        _ checkpoint: CheckpointLocation, unlessOn own: () throws -> SparkCluster, _ servers: String
    ) -> Bool {
        guard checkpoint.isOnlyName, checkpoint.home?.servers == nil else { return false }

        let isOnDefault = defaultCluster(holdsUnrecorded: checkpoint)
        guard isOnDefault != false, (try? holds(own(), checkpoint)) != true else { return false }

        if isOnDefault == nil {
            command.warn(
                "the checkpoint \(checkpoint.name) is new on \(KafkaEndpoint.display(servers)); "
                    + "to continue one that Millrace 0.3.0 has created on \(command.address), "
                    + "start that cluster and pass -b \(command.address)")
        }
        return isOnDefault == true
    }
}
