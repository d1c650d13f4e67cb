internal import CommandIO
internal import MillraceClientCore
internal import Operations

/// The tables of `millrace group describe`.
enum GroupTable {
    case offsets, members, state

    func columns(ofShareGroups: Bool) -> [Column] {
        switch self {
        case .offsets:
            [
                Column("GROUP"), Column("STATE"), Column("TOPIC"), Column("PARTITION", right: true),
                Column(ofShareGroups ? "START" : "COMMITTED", right: true),
                Column("END", right: true),
                Column("LAG", right: true), Column("MEMBER", wide: true),
                Column("LAG-SECONDS", wide: true, right: true),
                Column("GROUP-LAG-SECONDS", wide: true, right: true),
            ]
        case .members:
            [
                Column("GROUP"), Column("MEMBER"), Column("CLIENT"), Column("HOST"),
                Column("PARTITIONS", right: true), Column("INSTANCE", wide: true),
                Column("ASSIGNMENT", wide: true), Column("TARGET", wide: true),
                Column("EPOCH", wide: true, right: true), Column("PROTOCOL", wide: true),
                Column("TOPICS", wide: true), Column("REGEX", wide: true),
            ]
        case .state:
            [
                Column("GROUP"), Column("STATE"), Column("TYPE"), Column("ASSIGNOR"),
                Column("MEMBERS", right: true), Column("GROUP-EPOCH", right: true),
                Column("ASSIGNMENT-EPOCH", right: true),
            ]
        }
    }

    func rows(of group: GroupState) -> [[String]] {
        switch self {
        case .offsets: Self.offsetRows(group)
        case .members: group.members.map { Self.memberRow($0, of: group) }
        case .state: [Self.stateRow(group)]
        }
    }

    private static func offsetRows(_ group: GroupState) -> [[String]] {
        let leading = [group.name, group.state]
        if group.positions.isEmpty { return [leading + Array(repeating: "", count: 8)] }
        let groupSeconds = cell(group.lagSeconds)
        return group.positions.map { position in
            leading + [
                position.partition.topic, "\(position.partition.index)",
                cell(position.committed), cell(position.end), cell(position.lag),
                position.member ?? "", cell(position.lagSeconds), groupSeconds,
            ]
        }
    }

    private static func memberRow(_ member: GroupState.Member, of group: GroupState) -> [String] {
        [
            group.name, member.id, member.client, member.host, "\(member.partitions.count)",
            cell(member.instance), list(member.partitions), list(member.targetPartitions),
            cell(member.epoch), cell(member.groupProtocol), list(member.subscribedTopics),
            cell(member.subscribedRegex),
        ]
    }

    private static func stateRow(_ group: GroupState) -> [String] {
        [
            group.name, group.state, cell(group.type), group.protocolName,
            "\(group.members.count)", cell(group.groupEpoch), cell(group.assignmentEpoch),
        ]
    }

    private static func cell(_ value: (some CustomStringConvertible)?) -> String {
        value?.description ?? ""
    }

    private static func list<Value: CustomStringConvertible>(_ values: [Value]?) -> String {
        (values ?? []).map(\.description).joined(separator: ",")
    }
}
