internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

/// All APIs that shards serve or forward. ApiVersions lists them.
package enum HandlerTable {
    package static let all: [Handler] = [
        .produce, .fetch, .listOffsets, .offsetForLeaderEpoch, .deleteRecords, .initProducerID,
        .apiVersions, .describeLogDirs, .metadata, .describeCluster, .describeTopicPartitions,
        .describeConfigs, .listConfigResources,
        .findCoordinator, .joinGroup, .syncGroup, .heartbeat, .leaveGroup,
        .consumerGroupHeartbeat, .consumerGroupDescribe,
        .offsetCommit, .offsetFetch, .offsetDelete, .listGroups, .describeGroups, .deleteGroups,
        .addPartitionsToTxn, .addOffsetsToTxn, .endTxn, .writeTxnMarkers,
        .describeProducers, .describeTransactions, .listTransactions, .txnOffsetCommit,
        .describeAcls, .describeUserScramCredentials, .describeClientQuotas,
        .describeDelegationToken,
    ] + ShareHandlers.all + forwarded

    /// The APIs that a shard passes to the control loop, which authorizes and forwards them.
    private static let forwarded = ControllerAPI.all.filter { $0.audience == .clients }.map {
        Handler.forwarded($0.api, $0.versions, decode: $0.decodeRequest)
    }

    /// By API key.
    static let byKey: [Handler?] = {
        let last = all.map(\.api.rawValue).max() ?? 0
        var table = [Handler?](repeating: nil, count: Int(last) + 1)
        for handler in all { table[Int(handler.api.rawValue)] = handler }
        return table
    }()

    static func handler(key: Int16) -> Handler? {
        key >= 0 && key < byKey.count ? byKey[Int(key)] : nil
    }
}

// What clients ask of topics' records, and of the node.
extension Handler {
    /// Versions below 3 are told, since librdkafka before 2.10 takes their absence for a broker
    /// that cannot decompress, and are not served.
    static let produce = Handler.deferring(
        .produce, 3...13, advertised: 0...13, access: .checkedByHandler
    ) {
        (request: ProduceRequest, context, shard) in
        shard.produces.handle(request, context, shard)
    }

    static let fetch = Handler.deferring(.fetch, 4...18, access: .fetch) {
        (request: FetchRequest, context, shard) in
        let key = context.token.connection
        // A write may be waiting for this follower.
        guard shard.hasUnansweredWrites(on: key),
            FetchRequests.replica(request, version: context.version) == nil
        else { return shard.fetches.handle(request, context, shard) }
        shard.writeOrder.hold(key, shard) { $0.fetches.handle(request, context, $0) }
    }

    static let listOffsets = Handler.deferring(.listOffsets, 1...11, access: .listOffsets) {
        (request: ListOffsetsRequest, context, shard) in
        let key = context.token.connection
        guard shard.hasUnansweredWrites(on: key) else {
            return ListOffsetsHandler.handle(request, context, shard)
        }
        shard.writeOrder.hold(key, shard) { ListOffsetsHandler.handle(request, context, $0) }
    }

    static let offsetForLeaderEpoch = Handler.deferring(
        .offsetForLeaderEpoch, 2...4, access: .offsetForLeaderEpoch,
        OffsetForLeaderEpochHandler.handle)

    static let deleteRecords = Handler.deferring(
        .deleteRecords, 0...2, access: .deleteRecords, DeleteRecordsHandler.handle)

    static let initProducerID = Handler.deferring(.initProducerId, 0...5, access: .initProducerID) {
        (request: InitProducerIdRequest, context, shard) in
        shard.producerIDs.handle(request, context, shard)
    }

    static let apiVersions = Handler.answering(
        .apiVersions, 0...4, access: .open, ApiVersionsHandler.answer)

    /// Of other brokers' transaction coordinators, and of who ends a hanging transaction (KIP-664).
    static let writeTxnMarkers = Handler.deferring(
        .writeTxnMarkers, 1...2, access: .writeTxnMarkers
    ) {
        (request: WriteTxnMarkersRequest, context, shard) in
        shard.markers.write(request, shard) { shard, response in
            let partitions = response.markers.lazy.flatMap(\.topics).flatMap(\.partitions)
            shard.answer(response, partitions.firstError(\.errorCode), context)
        }
    }

    static let describeProducers = Handler.deferring(
        .describeProducers, 0...0, access: .describeProducers, DescribeProducersHandler.handle)

    static let describeLogDirs = Handler.deferring(
        .describeLogDirs, 1...5, access: .describeLogDirs, DescribeLogDirsHandler.handle)

    /// Of groups, transactional ids, and share partitions.
    static let findCoordinator = Handler.answering(
        .findCoordinator, 0...6, access: .findCoordinator, FindCoordinatorHandler.answer)
}

// What producers and administrators ask of transactions.
extension Handler {
    static let addPartitionsToTxn = Handler.deferring(
        .addPartitionsToTxn, 0...5, access: .addPartitionsToTxn
    ) {
        (request: AddPartitionsToTxnRequest, context, shard) in
        shard.transactions.addPartitions(request, context, shard)
    }

    static let addOffsetsToTxn = Handler.deferring(
        .addOffsetsToTxn, 0...4, access: .addOffsetsToTxn
    ) {
        (request: AddOffsetsToTxnRequest, context, shard) in
        shard.transactions.addOffsets(request, context, shard)
    }

    static let endTxn = Handler.deferring(.endTxn, 0...5, access: .endTxn) {
        (request: EndTxnRequest, context, shard) in
        shard.transactions.end(request, context, shard)
    }

    static let describeTransactions = Handler.deferring(
        .describeTransactions, 0...0, access: .describeTransactions
    ) {
        (request: DescribeTransactionsRequest, context, shard) in
        shard.transactions.describe(request, context, shard)
    }

    static let listTransactions = Handler.deferring(
        .listTransactions, 0...2, access: .listTransactions
    ) {
        (request: ListTransactionsRequest, context, shard) in
        shard.transactions.list(request, context, shard)
    }
}

// Metadata and configuration.
extension Handler {
    /// Metadata: the cluster and its topics, from the published image.
    static let metadata = Handler.deferring(.metadata, 0...13, access: .checkedByHandler) {
        request, context, shard in
        shard.metadataRequests.ask(request, context, shard)
    }

    /// DescribeCluster: the brokers.
    static let describeCluster = Handler.answering(
        .describeCluster, 0...2, access: .checkedByHandler
    ) {
        request, context, shard -> DescribeClusterResponse in
        guard let view = shard.view else { return DescribeClusterResponse() }
        let cluster = view.seen(through: context.connection.listener)
        return ClusterAnswer(
            endpoint: .broker, clusterID: cluster.clusterID, controllerID: cluster.controllerID,
            nodes: cluster.brokers()
        ).response(to: request, version: context.version, permissions: shard.permissions(context))
    }

    /// DescribeTopicPartitions: partitions with their eligible leaders, in pages.
    static let describeTopicPartitions = Handler.answering(
        .describeTopicPartitions, 0...0, access: .checkedByHandler
    ) {
        request, context, shard -> DescribeTopicPartitionsResponse in
        guard let view = shard.view else { return DescribeTopicPartitionsResponse() }
        return TopicPartitionsAnswer(
            request, cluster: view.seen(through: context.connection.listener),
            permissions: shard.permissions(context),
            limit: shard.identity.settings.describedPartitionsMax
        ).response
    }

    static let listConfigResources = Handler.answering(
        .listConfigResources, 0...1, access: .listConfigResources
    ) {
        request, context, shard -> ListConfigResourcesResponse in
        guard let view = shard.view else { return ListConfigResourcesResponse() }
        let response = ListConfigResourcesHandler.answer(request, context, view)
        shard.note(context.token, [response.errorCode])
        return response
    }

    /// DescribeConfigs, from the published image and this node's own settings.
    static let describeConfigs = Handler.answering(
        .describeConfigs, 1...4, access: .describeConfigs
    ) {
        request, context, shard -> DescribeConfigsResponse in
        guard let view = shard.view else { return DescribeConfigsResponse() }
        var response = view.describer(loggers: shard.log.sink.levels).answer(request)
        NodeStatusAnswer.add(to: &response, for: request, view.image, shard)
        shard.note(context.token, response.results.lazy.map(\.errorCode))
        return response
    }
}
