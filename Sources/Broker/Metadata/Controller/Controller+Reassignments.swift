internal import MillraceBase
package import MillraceProtocol

// AlterPartitionReassignments and ListPartitionReassignments (KIP-455). `PartitionElection`
// completes a reassignment.
extension Controller {
    func reassign(
        _ request: AlterPartitionReassignmentsRequest, _ context: DecisionContext
    ) -> Decision {
        var response = AlterPartitionReassignmentsResponse()
        response.allowReplicationFactorChange = request.allowReplicationFactorChange
        response.errorMessage = nil
        var election = LeaderElection(controller: self, image: context.image)
        // A repeated partition is decided from the result of its previous entry.
        var changed: [TopicPartition: PartitionImage] = [:]
        for asked in request.topics {
            var results = AlterPartitionReassignmentsResponse.Response()
            results.name = asked.name
            for entry in asked.partitions {
                let index = entry.partitionIndex
                var result = AlterPartitionReassignmentsResponse.Response.Partition()
                result.partitionIndex = index
                result.errorMessage = nil
                do throws(Refusal) {
                    let (topic, stored) = try Self.find(asked.name, index, in: context.image)
                    let id = TopicPartition(topic: topic.id, index: index)
                    let partition = changed[id] ?? stored
                    if let ids = entry.replicas {
                        let target = try Self.target(ids, of: partition, request, context.image)
                        changed[id] = election.move(index, of: topic, partition, to: target)
                    } else {
                        changed[id] = try election.cancelMove(index, of: topic, partition)
                    }
                } catch {
                    result.errorCode = error.code.rawValue
                    result.errorMessage = error.text
                }
                results.partitions.append(result)
            }
            response.responses.append(results)
        }
        return Decision(election, reply: .admin(AdminReply(response: response)))
    }

    private static func find(
        _ name: String, _ index: Int32, in image: ClusterImage
    ) throws(Refusal) -> (TopicImage, PartitionImage) {
        guard let topic = image.topic(named: name) else {
            throw Refusal(.unknownTopicOrPartition, "Unable to find a topic named \(name).")
        }
        guard let partition = topic[partition: index] else {
            throw Refusal(.unknownTopicOrPartition, "Unable to find partition \(name):\(index).")
        }
        return (topic, partition)
    }

    /// Validates the requested replicas. Fenced brokers are valid.
    private static func target(
        _ ids: [Int32], of partition: PartitionImage,
        _ request: AlterPartitionReassignmentsRequest, _ image: ClusterImage
    ) throws(Refusal) -> [NodeID] {
        try ReplicaPlacer(image: image).validate(ids, existing: partition.replicas)
        let factor = partition.targetReplicas.count
        guard request.allowReplicationFactorChange || ids.count == factor else {
            throw Refusal(
                .invalidReplicationFactor,
                "The replication factor is changed from \(factor) to \(ids.count)")
        }
        return ids.map(NodeID.init(_:))
    }
}

extension LeaderElection {
    /// Starts a reassignment, or replaces the running one. Returns the changed partition.
    @discardableResult
    mutating func move(
        _ index: Int32, of topic: TopicImage, _ partition: PartitionImage, to target: [NodeID]
    ) -> PartitionImage {
        let replicas = ReplicaSet(moving: partition, to: target)
        return change(
            index, of: topic, partition, to: ISRChange(isr: partition.isr, replicas: replicas))
    }

    /// Drops the adding replicas. Returns the changed partition.
    @discardableResult
    mutating func cancelMove(
        _ index: Int32, of topic: TopicImage, _ partition: PartitionImage
    ) throws(Refusal) -> PartitionImage {
        guard partition.isReassigning else { throw Refusal(.noReassignmentInProgress, nil) }
        guard !partition.dependsOnAddingReplicas || rules(of: topic).allowsUnclean else {
            throw Refusal(
                .invalidReplicaAssignment,
                "Cannot cancel the reassignment of \(topic.name):\(index): only adding replicas "
                    + "are in sync. Wait until an original replica is in sync, or set "
                    + "unclean.leader.election.enable=true to accept data loss.")
        }
        let replicas = ReplicaSet(replicas: partition.originalReplicas)
        return change(
            index, of: topic, partition, to: ISRChange(isr: partition.isr, replicas: replicas))
    }
}

extension AlterPartitionReassignmentsRequest {
    /// The response that fails the request and each of its partitions with one error.
    func refused(with code: ErrorCode) -> AlterPartitionReassignmentsResponse {
        let text =
            code == .policyViolation
            ? "The request changes more than \(ActiveController.batchMax) partitions or is too "
                + "large: split it into smaller requests."
            : Refusal(code).text
        var response = AlterPartitionReassignmentsResponse()
        response.allowReplicationFactorChange = allowReplicationFactorChange
        response.errorCode = code.rawValue
        response.errorMessage = text
        response.responses = topics.map { topic in
            var results = AlterPartitionReassignmentsResponse.Response()
            results.name = topic.name
            results.partitions = topic.partitions.map { entry in
                .refused(code, text) { $0.partitionIndex = entry.partitionIndex }
            }
            return results
        }
        return response
    }
}

extension ListPartitionReassignmentsRequest: AdminRequest {
    package func refused(with code: ErrorCode) -> ListPartitionReassignmentsResponse {
        .refused(Refusal(code))
    }

    /// Omits unknown partitions and partitions that are not being reassigned.
    package func decide(
        in context: AdminContext, using random: inout some RandomNumberGenerator
    ) -> (records: [MetadataRecord], response: ListPartitionReassignmentsResponse) {
        var response = refused(with: .none)
        if let topics {
            response.topics = topics.compactMap { asked in
                context.image.topic(named: asked.name).flatMap {
                    Self.reassignments(of: $0, asked.partitionIndexes)
                }
            }
        } else {
            response.topics = context.image.topicIDs.compactMap { _, id in
                context.image.topics[id].flatMap {
                    Self.reassignments(of: $0, 0..<Int32($0.partitions.count))
                }
            }
        }
        return ([], response)
    }

    private static func reassignments(
        of topic: TopicImage, _ indexes: some Sequence<Int32>
    ) -> ListPartitionReassignmentsResponse.Topic? {
        var result = ListPartitionReassignmentsResponse.Topic()
        result.name = topic.name
        for index in indexes {
            guard let partition = topic[partition: index], partition.isReassigning else { continue }
            var entry = ListPartitionReassignmentsResponse.Topic.Partition()
            entry.partitionIndex = index
            entry.replicas = partition.replicas.map(\.rawValue)
            entry.addingReplicas = partition.addingReplicas.map(\.rawValue)
            entry.removingReplicas = partition.removingReplicas.map(\.rawValue)
            result.partitions.append(entry)
        }
        return result.partitions.isEmpty ? nil : result
    }
}
