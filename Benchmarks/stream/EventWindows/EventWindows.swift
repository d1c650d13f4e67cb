import Millrace

/// A line of `words events`: time in milliseconds, key, value.
struct Event {
    var time: Timestamp
    var key: String
    var value: Int

    struct Malformed: Error, CustomStringConvertible { let description = "not TIME,KEY,VALUE" }

    init(_ line: borrowing Text) throws {
        let bytes = line.utf8
        var commas = (0, 0)
        for index in bytes.indices where bytes[index] == UInt8(ascii: ",") {
            commas = (commas.1, index)
        }
        guard commas.0 > 0, let time = Self.number(line[0..<commas.0]),
            let value = Self.number(line[commas.1 + 1..<line.count])
        else { throw Malformed() }
        self.time = Timestamp(Int64(time))
        key = String(line[commas.0 + 1..<commas.1])
        self.value = value
    }

    private static func number(_ text: borrowing Text) -> Int? {
        let digits = text.utf8
        guard 1...18 ~= digits.count else { return nil }
        var number = 0
        for index in digits.indices {
            let digit = Int(digits[index]) - 48
            guard 0...9 ~= digit else { return nil }
            number = number * 10 + digit
        }
        return number
    }
}

struct Sum: Codable {
    var count = 0
    var sum = 0
}

/// Count and sum of each key in each ten seconds.
@main struct EventWindows: StreamJob {
    func build(_ job: Job) {
        job.topic("events", as: .text)
            .map { try Event($0) }
            .eventTime(\.time, outOfOrderness: .seconds(10))
            .keyBy(\.key)
            .window(.tumbling(.seconds(10)))
            .aggregateByKey(
                Sum(),
                add: {
                    $0.count += 1
                    $0.sum += $1.value
                },
                merge: {
                    $0.count += $1.count
                    $0.sum += $1.sum
                }
            )
            .to(.topic("sums", as: .json))
    }
}
