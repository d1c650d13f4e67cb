public import MillraceBase

/// Where a job starts to read a topic. It applies only to partitions for which the job has no
/// position yet.
public struct StartingPoint: Hashable, Sendable {
    package enum Kind: Hashable, Sendable {
        case earliest
        case latest
        case time(Timestamp)
        case offsets([Int: Int64])
    }

    package let kind: Kind

    /// The oldest record that the topic still has.
    public static var earliest: StartingPoint { StartingPoint(kind: .earliest) }

    /// The end of the topic when the job first runs. Partitions that are added later are read from
    /// their beginning.
    public static var latest: StartingPoint { StartingPoint(kind: .latest) }

    /// The first record of each partition whose timestamp is at or after `time`.
    public static func time(_ time: Timestamp) -> StartingPoint { StartingPoint(kind: .time(time)) }

    /// An offset for each partition. Partitions that are not listed are read from their beginning.
    public static func offsets(_ offsets: [Int: Int64]) -> StartingPoint {
        StartingPoint(kind: .offsets(offsets))
    }
}

extension Job {
    /// Sets where a source starts.
    @usableFromInline
    package func start(_ topic: String, from point: StartingPoint) {
        if case .offsets(let offsets) = point.kind, offsets.contains(where: { $0 < 0 || $1 < 0 }) {
            refuse("the start offsets of topic \(topic) must not be negative")
        }
        if case .time(let time) = point.kind, time.rawValue < 0 {
            refuse("the start time of topic \(topic) must not be before 1970")
        }
        if let other = startingPoints.updateValue(point, forKey: topic), other != point {
            refuse("topic \(topic) has two different starting points; use the same one for both")
        }
    }
}
