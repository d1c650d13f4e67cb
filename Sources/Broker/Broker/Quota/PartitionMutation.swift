internal import Metadata
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

/// A request that creates or deletes partitions, as `MutationQuota` sees it.
protocol PartitionMutation: Message {
    associatedtype Item
    associatedtype Response: Message

    /// Earlier versions lack THROTTLING_QUOTA_EXCEEDED. They are admitted and then delayed.
    static var firstStrictVersion: Int16 { get }
    /// One item for each topic.
    var items: [Item] { get set }

    /// Returns the number of partitions that an item changes. It is 0 if the caller lacks the
    /// permission, so that throttling does not reveal which topics exist.
    func cost(of item: Item, _ context: MutationContext) -> (topic: MutatedTopic, partitions: Int)
    /// Returns the topics that the controller certainly did not change.
    static func rejected(in response: Response) -> [MutatedTopic]
    static func addThrottled(_ item: Item, to response: inout Response)
}

/// A topic as a request names it.
enum MutatedTopic: Hashable {
    case name(String)
    case id(Uuid)
}

/// What the cost of a mutation depends on.
struct MutationContext {
    let view: MetadataView
    let caller: Caller
    let partitionsDefault: Int

    fileprivate func allows(_ operation: AclOperation, on resource: Resource) -> Bool {
        view.authorizer.allows(caller, operation, on: resource)
    }
}

private let throttledCode = ErrorCode.throttlingQuotaExceeded
/// Kafka's text.
private let throttledMessage = "The throttling quota has been exceeded."

/// A request that timed out may still take effect.
private func isRejection(_ code: Int16) -> Bool {
    code != 0 && code != ErrorCode.requestTimedOut.rawValue
}

extension CreateTopicsRequest: PartitionMutation {
    static let firstStrictVersion: Int16 = 6

    var items: [Topic] {
        get { topics }
        set { topics = newValue }
    }

    func cost(of item: Topic, _ context: MutationContext) -> (topic: MutatedTopic, partitions: Int)
    {
        guard !validateOnly, context.view.image.topicIDs[item.name] == nil,
            context.allows(.create, on: .cluster) || context.allows(.create, on: .topic(item.name))
        else { return (.name(item.name), 0) }
        let count = item.numPartitions == -1 ? context.partitionsDefault : Int(item.numPartitions)
        return (.name(item.name), item.assignments.isEmpty ? count : item.assignments.count)
    }

    static func rejected(in response: CreateTopicsResponse) -> [MutatedTopic] {
        response.topics.filter { isRejection($0.errorCode) }.map { .name($0.name) }
    }

    static func addThrottled(_ item: Topic, to response: inout CreateTopicsResponse) {
        response.topics.append(.refused(throttledCode, throttledMessage) { $0.name = item.name })
    }
}

extension CreatePartitionsRequest: PartitionMutation {
    static let firstStrictVersion: Int16 = 3

    var items: [Topic] {
        get { topics }
        set { topics = newValue }
    }

    func cost(of item: Topic, _ context: MutationContext) -> (topic: MutatedTopic, partitions: Int)
    {
        guard !validateOnly, context.allows(.alter, on: .topic(item.name)),
            let topic = context.view.image.topic(named: item.name)
        else { return (.name(item.name), 0) }
        return (.name(item.name), Int(item.count) - topic.partitions.count)
    }

    static func rejected(in response: CreatePartitionsResponse) -> [MutatedTopic] {
        response.results.filter { isRejection($0.errorCode) }.map { .name($0.name) }
    }

    static func addThrottled(_ item: Topic, to response: inout CreatePartitionsResponse) {
        response.results.append(.refused(throttledCode, throttledMessage) { $0.name = item.name })
    }
}

extension DeleteTopicsRequest: PartitionMutation {
    static let firstStrictVersion: Int16 = 5

    /// Versions before 6 have only `topicNames`.
    var items: [Topic] {
        get { topics + topicNames.map { name in .with { $0.name = name } } }
        set {
            if topicNames.isEmpty {
                topics = newValue
            } else {
                topicNames = newValue.compactMap(\.name)
            }
        }
    }

    func cost(of item: Topic, _ context: MutationContext) -> (topic: MutatedTopic, partitions: Int)
    {
        let image = context.view.image
        let key = item.name.map(MutatedTopic.name) ?? .id(item.topicId)
        let found = item.name.map { image.topic(named: $0) } ?? image.topics[TopicID(item.topicId)]
        guard let found, context.allows(.delete, on: .topic(found.name)) else { return (key, 0) }
        return (key, found.partitions.count)
    }

    static func rejected(in response: DeleteTopicsResponse) -> [MutatedTopic] {
        response.responses.filter { isRejection($0.errorCode) }.flatMap { result in
            [.id(result.topicId)] + (result.name.map { [MutatedTopic.name($0)] } ?? [])
        }
    }

    static func addThrottled(_ item: Topic, to response: inout DeleteTopicsResponse) {
        var result = DeleteTopicsResponse.Response.refused(throttledCode, throttledMessage)
        result.name = item.name
        result.topicId = item.topicId
        response.responses.append(result)
    }
}
