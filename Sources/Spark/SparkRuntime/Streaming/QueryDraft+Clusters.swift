internal import Glibc
internal import MillraceBase
internal import MillraceStreamCore
internal import SQLEngine
internal import SQLValues
internal import SparkWire

// Where a query keeps its checkpoint, and where its topics are.
extension QueryDraft {
    /// A query that has no pins to read is planned first, so that a refused one creates no file and
    /// needs no cluster.
    func findCheckpoint() throws(SparkError) -> CheckpointLocation? {
        let cluster = client.cluster
        let options = definition.options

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
                client: client
            ) { () throws(SparkError) in
                QueryOwner(try compiled(), options, sink: output.description)
            }
        }
        guard let text else {
            _ = try compiled()
            return nil
        }

        if let path = try CheckpointLocation.localPath(text),
            access("\(path)/\(CheckpointFile.fileName)", F_OK) != 0
        {
            try QueryRun.checkTakeover(of: text, by: try compiled(), options, output)
        }
        return try CheckpointLocation(text, name: cluster.name)
    }

    /// Gives each client of the query its cluster.
    func chooseClusters() throws {
        let clusters = environment.clusters
        let usesTopics = !kafka.all.isEmpty || output.kafka != nil
        if location?.isNewDirectory == true, !usesTopics, !clusters.isCommandNamed {
            location?.isEmbedded = true
        }

        var settings = definition.settings
        if usesTopics, clusters.isCommandNamed, try storedQueryReplacesAllServers() {
            settings.pinned[PinnedSetting.replacedServers.rawValue] = "all"
        }

        client.route = try clusters.route(
            kafka.all, sink: output.sharedSink, settings: settings,
            checkpoint: location?.isEmbedded == true ? nil : location)
        guard let location else { return }

        guard location.isEmbedded else {
            client.route.purpose = usesTopics ? nil : Self.purpose(ofClusterFor: location)
            try output.kafka?.join(checkpointOf: client)
            return
        }

        try Self.checkSink(output, ofEmbedded: location, definition.settings)
        let own = embedded ?? embeddedLog(in: location)
        embedded = own
        client.route = .init(cluster: own.cluster, replacedServers: client.route.replacedServers)
    }

    /// Reads that pin before the others, because the clusters are chosen first.
    private func storedQueryReplacesAllServers() throws(SparkError) -> Bool {
        let options = kafka.all.map(\.options.all) + (output.sharedSink.map { [$0.options] } ?? [])
        let namesOther = options.compactMap { KafkaEndpoint($0).servers }.contains {
            !KafkaEndpoint.overlap($0, environment.cluster.address)
        }
        guard namesOther, let location, !location.isEmbedded,
            let claim = try storedClaim(at: location)
        else { return false }

        return claim.pins?[.replacedServers] ?? "all" == "all"
    }

    private func embeddedLog(
        in location: CheckpointLocation
    ) -> (log: EmbeddedLog, cluster: SparkCluster) {
        let log = EmbeddedLog(in: location) { [state = cancellation.state] in
            state.update { $0.stopRequestedAt = .now - QueryRun.commitGrace }
        }
        let cluster = SparkCluster(
            name: environment.cluster.name, address: location.name, settings: { try log.start() },
            warn: { [command = environment.cluster] in command.warn($0) })
        cluster.hasResponded = true
        return (log, cluster)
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
