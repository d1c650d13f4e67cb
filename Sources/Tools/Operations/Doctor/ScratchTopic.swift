internal import MillraceClient

/// A temporary topic with a random name and one partition led by each broker.
final class ScratchTopic {
    /// The bits of Read, Write and Delete in a topic's authorized operations.
    private static let operations: [(bit: Int32, name: String)] = [
        (3, "Read"), (4, "Write"), (6, "Delete"),
    ]

    let name = Doctor.namePrefix + String(UInt64.random(in: 1 << 60 ... .max), radix: 16)
    private let admin: Admin
    private let log: DoctorLog
    /// Set once a CreateTopics request may have been sent.
    private var creation: PendingResult<Result<Void, ClientError>>?

    init(_ admin: Admin, _ log: DoctorLog) {
        self.admin = admin
        self.log = log
    }

    func create(on brokers: [Int32]) async throws(DoctorFailure) {
        try await checkPermissions()
        var result = await create(request(brokers, isPlaced: true))
        if case .failure(.refused(.invalidReplicaAssignment, _)) = result {
            // A broker that is being drained accepts no replicas.
            result = await create(request(brokers, isPlaced: false))
        }
        switch result {
        case .success: log.add(.topic, .ok, "created the scratch topic \(name)")
        case .failure(let error) where error.isAuthorizationFailure: throw denied(["Create"])
        case .failure(let error):
            var failure = DoctorFailure(.topic, "create the scratch topic \(name)", error)
            failure.fix += "; --topic NAME tests with an existing topic instead"
            throw failure
        }
    }

    /// A topic that this user could create but not delete would stay behind.
    private func checkPermissions() async throws(DoctorFailure) {
        var request = MetadataRequest()
        var entry = MetadataRequest.Topic()
        entry.name = name
        request.topics = [entry]
        request.allowAutoTopicCreation = false
        request.includeTopicAuthorizedOperations = true
        let response: MetadataResponse = try await log.request(.topic, "read topic metadata") {
            [admin, request] () async throws(ClientError) in try await admin.ask(request, .metadata)
        }
        guard let topic = response.topics.first else { return }
        if ErrorCode(rawValue: topic.errorCode) == .topicAuthorizationFailed {
            throw denied(Self.operations.map(\.name))
        }
        let granted = topic.topicAuthorizedOperations
        let missing = Self.operations.filter { granted & (1 << $0.bit) == 0 }
        if granted != .min, !missing.isEmpty { throw denied(missing.map(\.name)) }
    }

    private func denied(_ operations: [String]) -> DoctorFailure {
        DoctorFailure(
            .topic,
            "this user may not use a scratch topic: it lacks "
                + "\(operations.joined(separator: ", ")) on \(name)",
            fix: "pass --topic NAME to write test records to an existing topic, or grant Create, "
                + "Read, Write and Delete on the topic prefix \(Doctor.namePrefix)", .denied)
    }

    private func request(_ brokers: [Int32], isPlaced: Bool) -> CreateTopicsRequest {
        let configs: [(name: String, value: String?)] = [
            ("message.timestamp.type", "LogAppendTime"), ("retention.ms", "3600000"),
        ]
        let topic = NewTopic(
            name, partitions: isPlaced ? -1 : Int32(clamping: brokers.count), configs: configs)
        var request = CreateTopicsRequest([topic])
        request.timeoutMs = log.budget.brokerTimeoutMs
        if isPlaced { request.topics[0].place(partitions: brokers.count, on: brokers) }
        return request
    }

    private func create(_ request: CreateTopicsRequest) async -> Result<Void, ClientError> {
        let timedOut = Result<Void, ClientError>.failure(.timedOut("the controller"))
        guard !log.budget.isOver else { return timedOut }
        let pending = PendingResult { [admin] in
            await TimeBudget.result { () async throws(ClientError) in
                let response: CreateTopicsResponse = try await admin.ask(request, .createTopics)
                for topic in response.topics where topic.errorCode != 0 {
                    throw .refused(ErrorCode(rawValue: topic.errorCode), topic.errorMessage ?? "")
                }
            }
        }
        creation = pending
        return await log.budget.wait(for: pending) ?? timedOut
    }

    /// Deletes the topic if it may exist, and reports a topic that may stay behind.
    func remove(within budget: TimeBudget) async {
        guard let creation else { return }
        // A deletion that overtook the creation would find nothing.
        let created = await budget.limited(to: budget.remaining / 2).wait(for: creation)
        if case .failure(.refused(let code, _)) = created, code != .requestTimedOut { return }
        let exists = if case .success = created { true } else { false }
        var cause = ClientError.timedOut("a response")
        repeat {
            let result = await budget.attempt { [admin, name] () async throws(ClientError) in
                try await admin.deleteTopic(name)
            }
            switch result {
            case .failure(.refused(.unknownTopicOrPartition, _)) where exists, .success:
                return log.add(.cleanup, .ok, "deleted the scratch topic \(name)")
            case .failure(let error): cause = error
            }
            guard cause.isRetriable else { break }
        } while await budget.pause()
        log.add(
            DoctorFailure(
                .cleanup, "the scratch topic \(name) may still exist: \(cause)",
                fix: "run millrace topic delete \(name)"))
    }
}

extension CreateTopicsRequest.Topic {
    /// Lets the brokers lead in turn, each with up to two of the next brokers as followers.
    mutating func place(partitions: Int, on brokers: [Int32]) {
        assignments = (0..<partitions).map { index in
            var assignment = Assignment()
            assignment.partitionIndex = Int32(index)
            assignment.brokerIds = (0..<min(3, brokers.count)).map {
                brokers[(index + $0) % brokers.count]
            }
            return assignment
        }
    }
}
