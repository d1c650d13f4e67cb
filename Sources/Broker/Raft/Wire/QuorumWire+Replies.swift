internal import BrokerProtocol
package import MillraceBase
package import MillraceProtocol

/// Reads peers' answers.
extension QuorumWire {
    /// What a peer answered.
    package struct Reply: Hashable, Sendable {
        package var answer: Answer
        /// Where it says that nodes listen, the leader above all.
        package var endpoints: [NodeID: Endpoint] = [:]
        /// Batches for `LogBatch.read`, or the part of a snapshot, to be written at the position
        /// that the answer's `.snapshotPart` names.
        package var records: RecordData?
    }

    /// Reads the body of the response to a question. Nil if it answers nothing: it is malformed, or
    /// an error that says nothing of the quorum. To be given as `.failed`.
    package static func reply(
        to question: Question, from reader: inout ByteReader, version: Int16
    ) throws(CodecError) -> Reply? {
        switch question {
        case .vote: reply(try VoteResponse(from: &reader, version: version))
        case .beginEpoch: reply(try BeginQuorumEpochResponse(from: &reader, version: version))
        case .endEpoch: reply(try EndQuorumEpochResponse(from: &reader, version: version))
        case .fetch: reply(to: question, try FetchResponse(from: &reader, version: version))
        case .fetchSnapshot:
            reply(to: question, try FetchSnapshotResponse(from: &reader, version: version))
        case .join(let epoch, _):
            reply(try AddRaftVoterResponse(from: &reader, version: version), epoch)
        }
    }

    /// Why the response to a question answers nothing: its error code.
    package static func refusal(
        of question: Question, from reader: inout ByteReader, version: Int16
    ) throws(CodecError) -> ErrorCode {
        let code =
            switch question {
            case .vote: try VoteResponse(from: &reader, version: version).errorCode
            case .beginEpoch:
                try BeginQuorumEpochResponse(from: &reader, version: version).errorCode
            case .endEpoch: try EndQuorumEpochResponse(from: &reader, version: version).errorCode
            case .fetch: try FetchResponse(from: &reader, version: version).errorCode
            case .fetchSnapshot:
                try FetchSnapshotResponse(from: &reader, version: version).errorCode
            case .join: try AddRaftVoterResponse(from: &reader, version: version).errorCode
            }
        return ErrorCode(rawValue: code)
    }

    private static func reply(_ response: VoteResponse) -> Reply? {
        guard response.errorCode == 0, let partition = response.topics.first?.partitions.first
        else { return nil }
        let isGranted = partition.errorCode == 0 && partition.voteGranted
        var reply = Reply(
            answer: answer(
                partition.leaderEpoch, partition.leaderId, isGranted ? .granted : .refused))
        for node in response.nodeEndpoints {
            reply.endpoints[NodeID(node.nodeId)] = Endpoint(host: node.host, port: node.port)
        }
        return reply
    }

    private static func reply(_ response: BeginQuorumEpochResponse) -> Reply? {
        guard response.errorCode == 0, let partition = response.topics.first?.partitions.first
        else { return nil }
        let outcome: Answer.Outcome = partition.errorCode == 0 ? .done : .refused
        return Reply(answer: answer(partition.leaderEpoch, partition.leaderId, outcome))
    }

    private static func reply(_ response: EndQuorumEpochResponse) -> Reply? {
        guard response.errorCode == 0, let partition = response.topics.first?.partitions.first
        else { return nil }
        let outcome: Answer.Outcome = partition.errorCode == 0 ? .done : .refused
        return Reply(answer: answer(partition.leaderEpoch, partition.leaderId, outcome))
    }

    private static func reply(to question: Question, _ response: FetchResponse) -> Reply? {
        guard case .fetch(_, _, let offset, _, _, _) = question, response.errorCode == 0,
            let partition = response.responses.first?.partitions.first
        else { return nil }
        let (diverging, snapshot) = (partition.divergingEpoch, partition.snapshotId)
        let highWatermark = Offset(max(partition.highWatermark, 0))
        let outcome: Answer.Outcome
        if partition.errorCode != 0 {
            outcome = .refused
        } else if diverging.epoch >= 0, diverging.endOffset >= 0 {
            outcome = .diverging(
                LeaderEpoch(diverging.epoch), end: Offset(diverging.endOffset),
                highWatermark: highWatermark)
        } else if snapshot.epoch >= 0, snapshot.endOffset >= 0 {
            outcome = .snapshot(
                SnapshotID(end: Offset(snapshot.endOffset), epoch: LeaderEpoch(snapshot.epoch)))
        } else {
            outcome = .records(to: offset, highWatermark: highWatermark)
        }
        let leader = partition.currentLeader
        var reply = Reply(answer: answer(leader.leaderEpoch, leader.leaderId, outcome))
        if case .records = outcome { reply.records = partition.records }
        for node in response.nodeEndpoints {
            guard let port = UInt16(exactly: node.port) else { continue }
            reply.endpoints[NodeID(node.nodeId)] = Endpoint(host: node.host, port: port)
        }
        return reply
    }

    private static func reply(to question: Question, _ response: FetchSnapshotResponse) -> Reply? {
        guard case .fetchSnapshot(_, _, let id, let position, _) = question,
            response.errorCode == 0, let partition = response.topics.first?.partitions.first
        else { return nil }
        let leader = partition.currentLeader
        var reply = Reply(answer: answer(leader.leaderEpoch, leader.leaderId, .refused))
        for node in response.nodeEndpoints {
            reply.endpoints[NodeID(node.nodeId)] = Endpoint(host: node.host, port: node.port)
        }
        guard partition.errorCode == 0 else { return reply }
        let count = Int64(partition.unalignedRecords.count)
        let (next, isTooLarge) = position.addingReportingOverflow(count)
        let isAsked =
            partition.position == position && partition.snapshotId.endOffset == id.end.rawValue
            && partition.snapshotId.epoch == id.epoch.rawValue
        guard isAsked, !isTooLarge, count > 0, next <= partition.size else { return nil }
        reply.answer.outcome = .snapshotPart(
            id, position: position, next: next < partition.size ? next : nil)
        reply.records = partition.unalignedRecords
        return reply
    }

    /// This response names no epoch: the question's own teaches nothing wrong.
    private static func reply(_ response: AddRaftVoterResponse, _ epoch: LeaderEpoch) -> Reply? {
        let outcome: Answer.Outcome = response.errorCode == 0 ? .done : .refused
        return Reply(answer: Answer(epoch: epoch, leader: .none, outcome))
    }

    private static func answer(
        _ epoch: Int32, _ leader: Int32, _ outcome: Answer.Outcome
    ) -> Answer {
        Answer(epoch: LeaderEpoch(epoch), leader: leader < 0 ? .none : NodeID(leader), outcome)
    }
}
