internal import Metadata
internal import MillraceAuth
internal import MillraceProtocol

/// The APIs that start, cancel and list partition reassignments (KIP-455).
enum ReassignmentAPIs {
    static let all = [alter, list]

    static let alter = ControllerAPI(
        .alterPartitionReassignments, 0...1, servedTo: .clients,
        rule: ControllerRule<
            AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse
        >.cluster(.alter),
        decision: { request, _, _ in .reassign(request) },
        errorCode: \.errorCode,
        changes: { _, response in
            guard response.errorCode == 0 else {
                return [AuditedChange(Resource.cluster.description, response.errorCode)]
            }
            return response.responses.flatMap { topic in
                topic.partitions.map {
                    AuditedChange("Partition:\(topic.name)-\($0.partitionIndex)", $0.errorCode)
                }
            }
        })

    static let list = ControllerAPI(
        .listPartitionReassignments, 0...0, servedTo: .clients,
        rule: ControllerRule<ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse>
            .cluster(.describe),
        decision: { request, _, caller in .admin(request, by: caller) },
        errorCode: \.errorCode,
        changes: { _, _ in [] })
}
