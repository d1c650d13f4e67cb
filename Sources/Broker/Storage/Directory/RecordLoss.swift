package import MillraceBase

/// The records that a directory may have lost, and that the controller does not know of yet.
///
/// The file `millrace-lost` stores it, with one topic id on each line. An empty file means `all`.
package enum RecordLoss: Hashable, Sendable {
    case none
    /// The unsynced records of these topics, after a power cut.
    case topics(Set<TopicID>)
    case all

    static let fileName = "millrace-lost"

    init(file bytes: [UInt8]?) {
        guard let bytes else {
            self = .none
            return
        }
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        let ids = lines.compactMap { Uuid(String($0)) }
        self = ids.isEmpty || ids.count < lines.count ? .all : .topics(Set(ids.map { TopicID($0) }))
    }

    var bytes: [UInt8] { Array(topics.map { "\($0.uuid)\n" }.joined().utf8) }

    /// The topics of a partial loss, in order.
    package var topics: [TopicID] {
        guard case .topics(let ids) = self else { return [] }
        return ids.sorted { $0.uuid < $1.uuid }
    }

    func adding(_ other: RecordLoss) -> RecordLoss {
        guard self != .all, other != .all else { return .all }
        let ids = Set(topics + other.topics)
        return ids.isEmpty ? .none : .topics(ids)
    }
}
