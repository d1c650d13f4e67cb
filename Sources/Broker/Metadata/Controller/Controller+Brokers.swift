internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol

// Registration of brokers and controllers, and heartbeats. Who is alive is known to
// `ActiveController`, which asks here for what the log is to say.
extension Controller {
    func registerBroker(
        _ request: BrokerRegistrationRequest, _ context: DecisionContext
    ) -> Decision {
        var response = BrokerRegistrationResponse()
        if let refusal = refusal(of: request, context.image) {
            response.errorCode = refusal.rawValue
            return Decision(reply: .registerBroker(response))
        }
        let id = NodeID(request.brokerId)
        let known = context.image.brokers[id]
        if let known, known.incarnation == request.incarnationId {
            response.brokerEpoch = known.epoch
            return Decision(reply: .registerBroker(response))
        }
        var record = Self.record(of: request)
        record.servedEpoch = known?.servedEpoch ?? -1
        var election = LeaderElection(controller: self, image: context.image)
        if let known {
            // A term belongs to one life of its leader: whoever comes back leads only when elected.
            // An epoch from before it last served is of a disk that was set back.
            let oldest =
                settings.mutations.contains(.compareLastEpochOnly)
                ? known.epoch : known.servedEpoch
            let isPartial = request.partialEpoch >= 0 && !settings.imitatesKafka
            let previous = isPartial ? request.partialEpoch : request.previousBrokerEpoch
            let hasAll = previous >= 0 && previous >= oldest
            if !(hasAll && settings.mutations.contains(.lifeKeepsLeadership)) {
                let isKept = hasAll || settings.mutations.contains(.keepAfterLoss)
                let hasOldDisk = request.logDirs.contains(where: known.directories.contains)
                election.leave(
                    [id], lost: isKept && !isPartial ? .none : id,
                    isEmptied: !isKept && !hasOldDisk && !known.directories.isEmpty,
                    in: isKept ? Set(request.lostTopics.map { TopicID($0) }) : nil)
            }
        }
        // The registration is last: a broker that has replayed it knows what it leads no more.
        let isFirst = settings.mutations.contains(.registrationFirst)
        record.brokerEpoch =
            (context.nextOffset + (isFirst ? 0 : Int64(election.records.count))).rawValue
        response.brokerEpoch = record.brokerEpoch
        let registration = [MetadataRecord.registerBroker(record)]
        var decision = Decision(
            election, after: isFirst ? registration : [], reply: .registerBroker(response))
        if !isFirst { decision.records += registration }
        return decision
    }

    private func refusal(
        of request: BrokerRegistrationRequest, _ image: ClusterImage
    ) -> ErrorCode? {
        guard request.clusterId == settings.clusterID else { return .inconsistentClusterId }
        guard request.brokerId >= 0, !image.isDecommissioned(NodeID(request.brokerId)) else {
            return .invalidRegistration
        }
        // A broker must be able to work at the levels that the cluster works at.
        for feature in request.features {
            guard let level = image.features[feature.name] else { continue }
            let isSupported =
                level >= feature.minSupportedVersion && level <= feature.maxSupportedVersion
            if !isSupported { return .unsupportedVersion }
        }
        let names = request.features.map(\.name)
        let tiered = Takeover.tieredTopics(
            excluding: NodeID(request.brokerId), features: names, in: image)
        return AclFeature.admits(names, to: image) && tiered.isEmpty ? nil : .unsupportedVersion
    }

    private static func record(of request: BrokerRegistrationRequest) -> RegisterBrokerRecord {
        var record = RegisterBrokerRecord()
        record.brokerId = request.brokerId
        record.incarnationId = request.incarnationId
        record.endPoints = request.listeners.map { listener in
            var endpoint = RegisterBrokerRecord.EndPoint()
            (endpoint.name, endpoint.host) = (listener.name, listener.host)
            (endpoint.port, endpoint.securityProtocol) = (listener.port, listener.securityProtocol)
            return endpoint
        }
        record.features = request.features.map { feature in
            var supported = RegisterBrokerRecord.Feature()
            supported.name = feature.name
            supported.minSupportedVersion = feature.minSupportedVersion
            supported.maxSupportedVersion = feature.maxSupportedVersion
            return supported
        }
        (record.rack, record.logDirs) = (request.rack, request.logDirs.sorted())
        record.fenced = true
        return record
    }

    func heartbeat(_ request: BrokerHeartbeatRequest, _ context: DecisionContext) -> Decision {
        var response = BrokerHeartbeatResponse()
        let id = NodeID(request.brokerId)
        guard let broker = context.image.brokers[id], broker.epoch == request.brokerEpoch else {
            response.errorCode = ErrorCode.staleBrokerEpoch.rawValue
            return Decision(reply: .heartbeat(response))
        }
        // It has replayed its own registration: until then it knows an older cluster.
        response.isCaughtUp = request.currentMetadataOffset >= broker.epoch
        response.isFenced = broker.isFenced
        if !settings.imitatesKafka {
            let nanoseconds = settings.sessionTimeout.nanosecondsClamped
            response.sessionTimeoutMs = Int32(clamping: nanoseconds / 1_000_000)
        }
        var records: [MetadataRecord] = []
        var election = LeaderElection(controller: self, image: context.image)
        if request.wantShutDown {
            if broker.isFenced {
                response.shouldShutDown = true
            } else if !broker.isShuttingDown {
                // Its leaders move first; it may go when all who serve know of it.
                records.append(Self.registrationChange(broker) { $0.inControlledShutdown = 1 })
                election.leave([id])
            } else if context.isShutdownKnown {
                records.append(Self.registrationChange(broker) { $0.fenced = 1 })
                (response.isFenced, response.shouldShutDown) = (true, true)
            }
        } else if broker.isFenced, !request.wantFence, response.isCaughtUp, !broker.isShuttingDown {
            records.append(Self.registrationChange(broker) { $0.fenced = -1 })
            election.active.insert(id)
            election.fill()
            response.isFenced = false
        } else if request.wantFence, !broker.isFenced || !request.offlineLogDirs.isEmpty {
            return fence(
                [id], context.image, lost: request.offlineLogDirs.isEmpty ? .none : id,
                reply: .heartbeat(response))
        }
        // A broker cordons its own directory while its disk space is low.
        let lowDirectories = request.cordonedLogDirs ?? []
        if context.image.metadataLevel >= MetadataLevel.cordons,
            lowDirectories.isEmpty == broker.isLowOnDisk
        {
            records.append(Self.registrationChange(broker) { $0.cordonedLogDirs = lowDirectories })
        }
        if request.isDiskFull != broker.isDiskFull {
            let change: Int8 = request.isDiskFull ? 1 : -1
            records.append(Self.registrationChange(broker) { $0.diskFull = change })
        }
        return Decision(election, after: records, reply: .heartbeat(response))
    }

    /// Fences brokers: all first, since who is silent too shall not be elected in between.
    ///
    /// - Parameter lost: the one of them whose disk failed: what it had may be gone.
    func fence(
        _ nodes: [NodeID], _ image: ClusterImage, lost: NodeID = .none,
        reply: ControlReply = .none
    ) -> Decision {
        var election = LeaderElection(controller: self, image: image)
        election.leave(nodes, lost: lost)
        let fences = nodes.compactMap { image.brokers[$0] }.filter { !$0.isFenced }.map { broker in
            Self.registrationChange(broker) { $0.fenced = 1 }
        }
        var reply = reply
        if case .heartbeat(var response) = reply {
            response.isFenced = true
            reply = .heartbeat(response)
        }
        return Decision(election, after: fences, reply: reply)
    }

    private static func registrationChange(
        _ broker: BrokerImage, _ body: (inout BrokerRegistrationChangeRecord) -> Void
    ) -> MetadataRecord {
        var record = BrokerRegistrationChangeRecord()
        (record.brokerId, record.brokerEpoch) = (broker.id.rawValue, broker.epoch)
        body(&record)
        return .brokerRegistrationChange(record)
    }

    func unregisterBroker(
        _ request: UnregisterBrokerRequest, _ context: DecisionContext
    ) -> Decision {
        var response = UnregisterBrokerResponse()
        response.errorMessage = nil
        let id = NodeID(request.brokerId)
        guard let broker = context.image.brokers[id] else {
            response.errorCode = ErrorCode.brokerIdNotRegistered.rawValue
            response.errorMessage = "Broker ID \(request.brokerId) is not currently registered"
            return Decision(reply: .unregisterBroker(response))
        }
        // Nothing will be known of its lives: if it comes back, it has proved nothing. One that is
        // alive registers anew by itself, with all that it has: its log is to be compared.
        var election = LeaderElection(controller: self, image: context.image)
        election.leave([id], lost: id, isEmptied: broker.isFenced)
        var record = UnregisterBrokerRecord()
        (record.brokerId, record.brokerEpoch) = (request.brokerId, broker.epoch)
        var decision = Decision(election, reply: .unregisterBroker(response))
        decision.records.append(.unregisterBroker(record))
        return decision
    }

    func registerController(
        _ request: ControllerRegistrationRequest, _ context: DecisionContext
    ) -> Decision {
        var record = RegisterControllerRecord()
        record.controllerId = request.controllerId
        record.incarnationId = request.incarnationId
        record.zkMigrationReady = request.zkMigrationReady
        record.endPoints = request.listeners.map { listener in
            var endpoint = RegisterControllerRecord.EndPoint()
            (endpoint.name, endpoint.host) = (listener.name, listener.host)
            (endpoint.port, endpoint.securityProtocol) = (listener.port, listener.securityProtocol)
            return endpoint
        }
        record.features = request.features.map { feature in
            var supported = RegisterControllerRecord.Feature()
            supported.name = feature.name
            supported.minSupportedVersion = feature.minSupportedVersion
            supported.maxSupportedVersion = feature.maxSupportedVersion
            return supported
        }
        var response = ControllerRegistrationResponse()
        response.errorMessage = nil
        guard AclFeature.admits(request.features.map(\.name), to: context.image) else {
            response.errorCode = ErrorCode.unsupportedVersion.rawValue
            response.errorMessage =
                "The cluster has ACLs, but controller \(request.controllerId) lacks the feature "
                + "\(AclFeature.name): upgrade it."
            return Decision(reply: .registerController(response))
        }
        guard !context.image.isDecommissioned(NodeID(request.controllerId)) else {
            response.errorCode = ErrorCode.invalidRegistration.rawValue
            response.errorMessage =
                "Node \(request.controllerId) was decommissioned: use a new node.id."
            return Decision(reply: .registerController(response))
        }
        let known = context.image.controllers[NodeID(record.controllerId)]
        return Decision(
            records: known == record ? [] : [.registerController(record)],
            reply: .registerController(response))
    }
}
