internal import MillraceBase
internal import SQLEngine
internal import SQLValues
internal import SparkWire

// Where a query keeps its checkpoint, and where its topics are.
extension QueryRun {
    /// - Parameter client: Has the command's cluster.
    static func findCheckpoint(
        of compiled: CompiledQuery, _ options: StreamingQuery.Options, _ output: TriggerOutput,
        client: TopicClient
    ) throws(SparkError) -> CheckpointLocation? {
        let cluster = client.cluster

        // Without a name, Spark picks a random directory, which no later run finds. Only a file
        // sink requires one. In a job, an unnamed query has a checkpoint anyway.
        let needsDirectory = output.external?.requiresCheckpoint == true && cluster.job == nil
        let directory = options.name ?? (needsDirectory ? Uuid.random().standardText : nil)
        let underRoot = options.checkpointRoot.flatMap { root in directory.map { "\(root)/\($0)" } }
        if options.name == nil, options.checkpointLocation == nil, underRoot != nil {
            cluster.warn(
                "the query has no name, so a restart gets a new checkpoint and writes all rows "
                    + "again; set queryName or checkpointLocation")
        }

        let text = options.checkpointLocation ?? underRoot
        if let job = cluster.job {
            return try job.location(
                text, isDefault: options.checkpointLocation == nil, recovers: options.recovers,
                query: QueryOwner(compiled, options, sink: output.description), client: client)
        }
        guard let text else { return nil }

        try checkTakeover(of: text, by: compiled, options, output)
        return try CheckpointLocation(text, name: cluster.name)
    }

    /// Gives each client of a query its cluster.
    /// - Parameter client: That of the checkpoint.
    /// - Returns: the embedded log, if the checkpoint has one. It starts at its first use.
    static func chooseClusters(
        for compiled: CompiledQuery, _ output: TriggerOutput,
        at location: inout CheckpointLocation?,
        client: TopicClient, in environment: QueryEnvironment,
        onFailure: @escaping @Sendable () -> Void
    ) throws -> EmbeddedLog? {
        let clusters = environment.clusters
        let usesTopics = !compiled.sources.isEmpty || output.kafka != nil
        if location?.isNewDirectory == true, !usesTopics, !clusters.isCommandNamed {
            location?.isEmbedded = true
        }

        client.route = try clusters.route(
            compiled.sources, sink: output.sharedSink, settings: compiled.query.settings,
            checkpoint: location?.isEmbedded == true ? nil : location)
        guard let location else { return nil }

        guard location.isEmbedded else {
            client.route.purpose = usesTopics ? nil : purpose(ofClusterFor: location)
            try output.kafka?.join(checkpointOf: client)
            return nil
        }

        try checkSink(output, ofEmbedded: location, compiled.query.settings)
        let log = EmbeddedLog(in: location, onFailure: onFailure)
        let cluster = SparkCluster(
            name: environment.cluster.name, address: location.name, settings: { try log.start() },
            warn: { [command = environment.cluster] in command.warn($0) })
        cluster.hasResponded = true
        client.route = .init(cluster: cluster, replacedServers: client.route.replacedServers)
        return log
    }

    /// Closes the checkpoint, and stops its embedded log.
    func closeCheckpoint() {
        checkpoint?.close()
        guard let embeddedLog else { return }

        client.cluster.close()
        embeddedLog.close()
    }

    private static func purpose(ofClusterFor location: CheckpointLocation) -> String? {
        if location.isNewDirectory { return nil }

        return "The checkpoint \(location.name) is stored in a cluster. A new local directory as "
            + "checkpointLocation needs none, but starts the query over"
    }

    /// A transaction of the embedded log cannot include the topics of a cluster.
    private static func checkSink(
        _ output: TriggerOutput, ofEmbedded location: CheckpointLocation, _ settings: QuerySettings
    ) throws(SparkError) {
        guard output.kafka != nil else { return }
        guard output.dashboard != nil || !settings.usesProgramServers else { return }

        let alternative =
            output.dashboard == nil
            ? "set \(KafkaEndpoint.ownSetting) to write at least once, or " : ""
        throw SparkError(
            .analysis,
            "the checkpoint \(location.name) is not in a cluster, so the query cannot write to a "
                + "topic exactly once; \(alternative)to start over, \(location.howToStartOver)")
    }
}
