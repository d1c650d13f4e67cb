import Millrace
import MillraceRocksDB

/// The state of one key: 100 bytes of JSON.
struct Profile: Codable {
    var count = 0
    var payload = ""

    mutating func merge(_ other: Profile) {
        count += other.count
        if count > 0, payload.isEmpty { payload = Self.randomPayload() }
    }

    /// Hexadecimal digits, which LZ4 cannot compress.
    private static func randomPayload() -> String {
        var state = UInt64.random(in: .min ... .max)
        return String(unsafeUninitializedCapacity: 76) { bytes in
            for index in 0..<76 {
                state = state &* 6_364_136_223_846_793_005 &+ 1
                let digit = UInt8(state >> 60)
                bytes[index] = digit + (digit < 10 ? 48 : 87)
            }
            return 76
        }
    }
}

/// Updates a key's profile for each line of `keys`. For verification, `counts` gets the count of
/// the keys that end in `00`.
@main struct StateBench: StreamJob {
    func build(_ job: Job) throws {
        try job.chooseStateFromParameters()
        job.topic("keys", as: .string)
            .keyBy { $0 }
            .aggregateByKey(
                Profile(), add: { profile, _ in profile.count += 1 }, merge: { $0.merge($1) }
            )
            .changes
            .filter { $0.key.utf8.suffix(2).elementsEqual("00".utf8) }
            .map { "\($0.key) \($0.value.count)" }
            .to(.topic("counts", as: .string))
    }
}
