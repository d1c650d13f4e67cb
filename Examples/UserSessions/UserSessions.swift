import Millrace
import MillraceRocksDB

/// A page visit.
struct Visit: Codable {
    var id: Int64
    var user: String
    var time: Timestamp
}

/// A user's visits without a long pause between them.
struct Session: Codable {
    var user: String
    var start: Timestamp
    var end: Timestamp
    var visits: Int
}

/// Groups each user's visits into sessions, and writes each session when it has ended.
@main struct UserSessions: StreamJob {
    func build(_ job: Job) throws {
        let parameters = job.parameters
        let prefix = try parameters.string("prefix", default: "")
        let gap = try parameters.duration("gap", default: .minutes(30))
        let outOfOrderness = try parameters.duration("out-of-orderness", default: .seconds(5))
        try job.chooseStateFromParameters()
        job.badRecords = .deadLetter

        let sessions = job.topic("\(prefix)visits", as: .json(Visit.self))
            .eventTime(\.time, outOfOrderness: outOfOrderness)
            .keyBy(\.user)
            .window(.session(gap: gap))
        sessions.countByKey(name: "sessions").changes
            .map {
                Session(user: $0.key.key, start: $0.key.start, end: $0.key.end, visits: $0.value)
            }
            .to(.topic("\(prefix)sessions", as: .json, key: \.user))
        sessions.late.to(.topic("\(prefix)late", originalOr: .json))
    }
}
