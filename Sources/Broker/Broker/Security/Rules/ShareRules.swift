internal import BrokerProtocol
internal import Coordinators
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

/// Authorization rules of the APIs for share groups.
enum ShareRules {
    static let shareGroupHeartbeat = AccessRule<ShareGroupHeartbeatRequest> { request, check in
        guard let denial = check.denial(joining: request.groupId, request.subscribedTopicNames)
        else { return .serve }
        return .refuse(ShareGroupHeartbeatResponse.with { $0.errorCode = denial.rawValue }, denial)
    }

    /// As in Kafka, one assigned topic that the caller may not describe hides the whole group.
    static let shareGroupDescribe = AccessRule<ShareGroupDescribeRequest>.partial(
        .describe, \.groupIds, resource: { id, _ in .group(id) },
        refusal: { (response: inout ShareGroupDescribeResponse, id, code) in
            response.groups.append(refused(id, code))
        }
    ).then(
        .filtered { (response: inout ShareGroupDescribeResponse, check) in
            response.groups = response.groups.map { group in
                let topics = Set(
                    group.members.flatMap(\.assignment.topicPartitions).map(\.topicName))
                return topics.sorted().allSatisfy { check.allows(.describe, .topic($0)) }
                    ? group : refused(group.groupId, .topicAuthorizationFailed)
            }
        })

    private static func refused(_ id: String, _ code: ErrorCode) -> ShareGroupDescribeResponse.Group
    {
        .with { ($0.groupId, $0.errorCode) = (id, code.rawValue) }
    }

    /// `ShareOperation` checks the topics, because a request does not repeat those of its session.
    static let shareFetch = AccessRule<ShareFetchRequest>.whole(
        .read, on: { .group($0.groupId ?? "") },
        refusal: { _, code, _ in ShareFetchResponse.with { $0.errorCode = code.rawValue } })

    /// `ShareOperation` checks the topics.
    static let shareAcknowledge = AccessRule<ShareAcknowledgeRequest>.whole(
        .read, on: { .group($0.groupId ?? "") },
        refusal: { _, code, _ in ShareAcknowledgeResponse.with { $0.errorCode = code.rawValue } })

    /// `ShareOffsetsListing` checks the topics.
    static let describeShareGroupOffsets = AccessRule<DescribeShareGroupOffsetsRequest>.partial(
        .describe, \.groups, resource: { group, _ in .group(group.groupId) },
        refusal: { (response: inout DescribeShareGroupOffsetsResponse, group, code) in
            response.groups.append(
                .with { ($0.groupId, $0.errorCode) = (group.groupId, code.rawValue) })
        })

    static let alterShareGroupOffsets = AccessRule<AlterShareGroupOffsetsRequest>.whole(
        .read, on: { .group($0.groupId) },
        refusal: { _, code, _ in
            AlterShareGroupOffsetsResponse.with { $0.errorCode = code.rawValue }
        }
    ).then(
        .partial(
            .read, \.topics, resource: { topic, _ in .topic(topic.topicName) },
            refusal: { (response: inout AlterShareGroupOffsetsResponse, topic, code) in
                response.responses.append(.init(topic, id: .zero) { _ in code })
            }))

    static let deleteShareGroupOffsets = AccessRule<DeleteShareGroupOffsetsRequest>.whole(
        .delete, on: { .group($0.groupId) },
        refusal: { _, code, _ in
            DeleteShareGroupOffsetsResponse.with { $0.errorCode = code.rawValue }
        }
    ).then(
        .partial(
            .read, \.topics, resource: { topic, _ in .topic(topic.topicName) },
            refusal: { (response: inout DeleteShareGroupOffsetsResponse, topic, code) in
                response.responses.append(
                    .with { ($0.topicName, $0.errorCode) = (topic.topicName, code.rawValue) })
            }))

    static func shareState<Request: ShareStateRequest>() -> AccessRule<Request> {
        .whole(
            .clusterAction, on: { _ in .cluster },
            refusal: { request, code, _ in
                let calls = request.calls
                return Request.Response(calls, calls.map { _ in .failed(code) })
            })
    }
}
