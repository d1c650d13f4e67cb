internal import Metadata
internal import MillraceBase

extension RepairNotice {
    func write(to log: Log) {
        switch self {
        case .started(let broker, let partitions):
            log.warn(
                "replacing the replicas of a fenced broker", code: "repair.started",
                ["broker": .text("\(broker.rawValue)"), "partitions": Self.list(partitions)])
        case .cancelled(let partitions):
            log.warn(
                "cancelled unfinished repairs: the fenced broker returned, or its replacement "
                    + "accepts no new replicas", code: "repair.cancelled",
                ["partitions": Self.list(partitions)])
        case .paused(let fenced):
            log.warn(
                "self-repair is paused while more than one fenced broker holds replicas",
                code: "repair.paused",
                ["brokers": Self.list(fenced.map { "\($0.rawValue)" })])
        case .blocked(let broker, let partitions):
            log.warn(
                "cannot replace the replicas of a fenced broker: the partitions have no leader, "
                    + "or no other broker can take a replica", code: "repair.blocked",
                [
                    "broker": .text("\(broker.rawValue)"), "count": LogValue(partitions.count),
                    "partitions": Self.list(partitions),
                ])
        }
    }

    private static func list(_ names: [String]) -> LogValue {
        .text(names.prefix(20).joined(separator: ", "))
    }
}
