internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol

// AlterConfigs and IncrementalAlterConfigs. Each resource stands for itself: one that is refused
// does not hold up the others.
extension Controller {
    static let minInSync = "min.insync.replicas"
    package static let committedOnly = "millrace.committed.only"
    static let unclean = "unclean.leader.election.enable"

    static func clearElr(_ topic: String) -> MetadataRecord {
        var record = ClearElrRecord()
        record.topicName = topic
        return .clearElr(record)
    }

    func alterConfigs(
        _ request: AlterConfigsRequest, _ context: DecisionContext
    ) -> Decision {
        var response = AlterConfigsResponse()
        var records: [MetadataRecord] = []
        for asked in request.resources {
            do throws(Refusal) {
                var values: [String: String] = [:]
                for config in asked.configs {
                    values[config.name] = try Self.present(config.value, config.name)
                }
                let resource = ConfigResource(type: asked.resourceType, name: asked.resourceName)
                // A client that replaces all settings does not know of those that Millrace adds.
                for key in [Self.committedOnly, Self.defaultMinimumSwitch]
                where values[key] == nil {
                    values[key] = context.image.configs[resource]?[key]
                }
                noteChosenMinimum(asked.configs.map(\.name), of: resource, in: &values)
                records += try change(resource, to: values, context)
                response.responses.append(.init(for: asked, .none, nil))
            } catch {
                response.responses.append(.init(for: asked, error.code, error.text))
            }
        }
        return Decision(
            records: request.validateOnly ? [] : records, reply: .alterConfigs(response))
    }

    func incrementalAlterConfigs(
        _ request: IncrementalAlterConfigsRequest, _ context: DecisionContext
    ) -> Decision {
        var response = IncrementalAlterConfigsResponse()
        var records: [MetadataRecord] = []
        for asked in request.resources {
            do throws(Refusal) {
                let resource = ConfigResource(type: asked.resourceType, name: asked.resourceName)
                let kind = try check(resource, context)
                var values = context.image.configs(of: resource)
                for config in asked.configs {
                    try apply(config, kind, resource, &values)
                }
                try checkMinInSyncStays(asked, kind, context)
                noteChosenMinimum(asked.configs.map(\.name), of: resource, in: &values)
                records += try change(resource, to: values, context)
                response.responses.append(.init(for: asked, .none, nil))
            } catch {
                response.responses.append(.init(for: asked, error.code, error.text))
            }
        }
        return Decision(
            records: request.validateOnly ? [] : records,
            reply: .incrementalAlterConfigs(response))
    }

    /// A new cluster also stores a minimum ISR of 1, so one that a client sets needs a mark.
    private func noteChosenMinimum(
        _ names: [String], of resource: ConfigResource, in values: inout [String: String]
    ) {
        guard settings.hasDefaultMinInSync, resource == ConfigResource(.broker, ""),
            names.contains(Self.minInSync), values[Self.minInSync]?.trimmed == "1"
        else { return }
        values[Self.defaultMinimumSwitch] = "false"
    }

    /// Who leaves it out in AlterConfigs keeps it; who takes it away by name is told (KIP-966).
    private func checkMinInSyncStays(
        _ asked: IncrementalAlterConfigsRequest.Resource, _ kind: ConfigResource.Kind,
        _ context: DecisionContext
    ) throws(Refusal) {
        guard kind == .broker, asked.resourceName.isEmpty,
            context.image.featureLevel("eligible.leader.replicas.version") > 0,
            asked.configs.contains(where: { $0.name == Self.minInSync && $0.configOperation == 1 })
        else { return }
        throw Refusal(
            .invalidConfig,
            "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.")
    }

    private static func present(_ value: String?, _ name: String) throws(Refusal) -> String {
        guard let value else {
            throw Refusal(.invalidRequest, "Null value not supported for : \(name)")
        }
        return value
    }

    /// Whether there may be such a resource; what kind it is.
    private func check(
        _ resource: ConfigResource, _ context: DecisionContext
    ) throws(Refusal) -> ConfigResource.Kind {
        guard let kind = resource.kind else {
            throw Refusal(.invalidRequest, "Unknown resource type \(resource.type)")
        }
        switch kind {
        case .topic: try checkTopic(resource.name, context)
        case .broker: try checkBroker(resource.name, context)
        case .group where resource.name.isEmpty:
            throw Refusal(.invalidRequest, "Default group resources are not allowed.")
        case .clientMetrics where resource.name.isEmpty:
            throw Refusal(.invalidRequest, "Subscription name can't be empty")
        case .brokerLogger:
            throw Refusal(
                .invalidRequest,
                "Broker log levels cannot be changed through the controller. Send the request to "
                    + "the broker.")
        case .group, .clientMetrics: break
        }
        return kind
    }

    private func checkTopic(_ name: String, _ context: DecisionContext) throws(Refusal) {
        guard !name.isEmpty else {
            throw Refusal(.invalidRequest, "Default topic resources are not allowed.")
        }
        if let refusal = TopicName.refusal(of: name) {
            throw Refusal(.invalidTopicException, refusal)
        }
        guard context.image.topicIDs.contains(name) else {
            throw Refusal(.unknownTopicOrPartition, "The topic '\(name)' does not exist.")
        }
    }

    /// An empty name stands for all brokers.
    private func checkBroker(_ name: String, _ context: DecisionContext) throws(Refusal) {
        guard !name.isEmpty else { return }
        guard let id = Int32(name) else {
            throw Refusal(
                .invalidRequest, "Unable to parse broker name as a base 10 number.")
        }
        guard id >= 0 else { throw Refusal(.invalidRequest, "Invalid negative broker ID.") }
        // `broker decommission` also marks dedicated controllers.
        let node = NodeID(id)
        guard context.image.brokers.contains(node) || context.image.controllers[node] != nil else {
            throw Refusal(.brokerIdNotRegistered, "No broker with id \(id) found.")
        }
    }

    private func apply(
        _ change: IncrementalAlterConfigsRequest.Resource.Config, _ kind: ConfigResource.Kind,
        _ resource: ConfigResource, _ values: inout [String: String]
    ) throws(Refusal) {
        let name = change.name
        switch change.configOperation {
        case 0: values[name] = try Self.present(change.value, name)
        case 1:
            guard name != Takeover.setting || values[name] == nil else {
                throw Refusal(
                    .invalidRequest,
                    "\(name) cannot be removed: millrace cluster adopt --finalize ends a takeover.")
            }
            values[name] = nil
        case 2, 3:
            let isAppend = change.configOperation == 2
            guard rules.isList(name, of: kind) else {
                throw Refusal(
                    .invalidConfig,
                    "Can't \(isAppend ? "APPEND" : "SUBTRACT") to key \(name) because its type "
                        + "is not LIST.")
            }
            let asked = Self.elements(try Self.present(change.value, name))
            var list = Self.elements(values[name] ?? rules.defaultList(name, of: kind))
            if isAppend {
                var known = Set(list)
                list += asked.filter { known.insert($0).inserted }
            } else {
                let gone = Set(asked)
                list.removeAll(where: gone.contains)
            }
            values[name] = list.joined(separator: ",")
        default:
            throw Refusal(
                .invalidRequest, "Unknown operation type \(change.configOperation)")
        }
    }

    private static func elements(_ list: String) -> [String] {
        list.split(separator: ",").map { element in
            let start = element.drop { $0 == " " }
            return String(start.reversed().drop { $0 == " " }.reversed())
        }
    }

    func takeoverRefusal(
        of values: [String: String], for resource: ConfigResource, _ context: DecisionContext
    ) -> String? {
        guard !settings.imitatesKafka else { return nil }
        return Takeover.refusal(ofSettings: values, for: resource, in: context.image)
    }

    /// The records that give a resource these settings and no others, if they are good.
    private func change(
        _ resource: ConfigResource, to values: [String: String], _ context: DecisionContext
    ) throws(Refusal) -> [MetadataRecord] {
        let kind = try check(resource, context)
        let former = context.image.configs(of: resource)
        let refusal =
            switch kind {
            case .topic:
                rules.refusal(ofTopic: values.mapValues { .some($0) })
                    ?? TieringFeature.refusal(of: values, former: former)
            case .broker:
                rules.refusal(ofBroker: values, former: former, forAll: resource.name.isEmpty)
            case .group: rules.refusal(ofGroup: values)
            case .clientMetrics: rules.refusal(ofClientMetrics: values)
            case .brokerLogger: String?.none
            }
        // Of brokers' settings Kafka says so (KAFKA-13609).
        if let refusal = takeoverRefusal(of: values, for: resource, context) ?? refusal {
            throw Refusal(kind == .broker ? .invalidRequest : .invalidConfig, refusal)
        }
        // What is appended to a list, a bit at a time, must still fit a record's text.
        guard values.values.allSatisfy({ $0.utf8.count <= Int(Int16.max) }) else {
            throw Refusal(
                .invalidConfig,
                "The configuration value cannot be added because it exceeds the maximum value "
                    + "size of \(Int16.max) bytes.")
        }
        var values = values
        if kind == .broker {
            try keepMinInSync(resource, former, &values, context)
            values[Takeover.setting] = values[Takeover.setting] ?? former[Takeover.setting]
        }
        if kind == .topic, values[Self.minInSync] == nil, former[Self.minInSync] != nil,
            let topic = context.image.topic(named: resource.name)
        {
            values[Self.minInSync] = defaultMinimum(for: topic.partitions, in: context.image)
        }
        var records: [MetadataRecord] = []
        for name in Set(former.keys).union(values.keys).sorted() where former[name] != values[name]
        {
            records.append(.config(ClusterImage.config(resource, name, values[name])))
        }
        // Who may lead depends on how many are to be in sync: it is found out anew (KIP-966).
        if former[Self.minInSync] != values[Self.minInSync] {
            if kind == .topic || kind == .broker {
                records += clearEligible(resource, values[Self.minInSync], context)
            }
        }
        return records
    }

    /// Kafka forgets all who are eligible when the smallest ISR changes; but where the ISR is still
    /// too small, nobody else has what is committed. There they stay.
    private func clearEligible(
        _ resource: ConfigResource, _ value: String?, _ context: DecisionContext
    ) -> [MetadataRecord] {
        let topic = resource.kind == .topic ? resource.name : ""
        let all = ConfigResource(.broker, "")
        let former = context.image.configs[all]?[Self.minInSync]
        // One broker's own setting says nothing of partitions.
        let text = resource == all ? value : resource.kind == .topic ? value ?? former : former
        var election = LeaderElection(controller: self, image: context.image)
        let isKept = election.settle(
            topic: topic, minInSync: text.flatMap { Int($0.trimmed) } ?? settings.minInSync)
        return isKept ? election.records : [Self.clearElr(topic)]
    }

    /// With eligible leader replicas the cluster has one smallest ISR, and it stays set (KIP-966).
    private func keepMinInSync(
        _ resource: ConfigResource, _ former: [String: String], _ values: inout [String: String],
        _ context: DecisionContext
    ) throws(Refusal) {
        guard context.image.featureLevel("eligible.leader.replicas.version") > 0 else { return }
        if !resource.name.isEmpty, values[Self.minInSync] != former[Self.minInSync] {
            throw Refusal(
                .invalidConfig,
                "Broker-level min.insync.replicas cannot be altered while ELR is enabled.")
        }
        if resource.name.isEmpty, values[Self.minInSync] == nil {
            if let value = former[Self.minInSync] { values[Self.minInSync] = value }
        }
    }
}
