internal import MillraceProtocol

extension ClientResponse {
    /// The first topic that an AddPartitionsToTxn or TxnOffsetCommit response denies.
    var deniedTransactionTopic: String? {
        let denied = ErrorCode.topicAuthorizationFailed.rawValue
        switch self {
        case .addPartitions(let response):
            return response.resultsByTopicV3AndBelow.first {
                $0.resultsByPartition.contains { $0.partitionErrorCode == denied }
            }?.name
        case .transactionOffsets(let response):
            return response.topics.first { $0.partitions.contains { $0.errorCode == denied } }?.name
        default: return nil
        }
    }
}
