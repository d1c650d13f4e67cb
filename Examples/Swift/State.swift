import Millrace

/// Keyed state and timers.
/// The body of each static function can be the body of a job's `build` method.
enum StateExamples {
    struct Reading: Codable {
        var id: Int
        var device: String
        var time: Timestamp
    }

    struct SilenceAlarm: KeyedProcess {
        func process(
            _ reading: Reading, key: String, state deadline: inout Timestamp?,
            context: ProcessContext<String>
        ) {
            if let deadline { context.cancelTimer(at: deadline) }
            let next = context.time + .minutes(5)
            deadline = next
            context.setTimer(at: next)
        }

        func timer(key: String, state deadline: inout Timestamp?, context: ProcessContext<String>) {
            context.emit("\(key) is silent")
            deadline = nil
        }
    }

    struct History: KeyedProcess {
        let recent = ListState<Reading>("recent")
        let perHour = MapState<Int, Int>("perHour")

        func process(
            _ reading: Reading, key: String, state: inout Int?, context: ProcessContext<[Int]>
        ) {
            context.map(perHour)[Int(reading.time.rawValue / 3_600_000), default: 0] += 1
            let list = context.list(recent)
            list.append(reading)
            if list.count > 10 { list.removeFirst() }
            context.emit(list.map(\.id))
        }
    }

    static func timers(_ job: Job) {
        job.topic("readings", as: .json(Reading.self))
            .eventTime(\.time, outOfOrderness: .seconds(5)).keyBy(\.device)
            .process(SilenceAlarm(), order: .eventTime, late: { $0.to(.topic("late", as: .json)) })
            .to(.topic("alarms", as: .string))
    }

    static func listsAndMaps(_ job: Job) {
        job.topic("readings", as: .json(Reading.self)).keyBy(\.device)
            .process(History(), ttl: .days(7)).to(.topic("histories", as: .json))
    }

    static func mapWithState(_ job: Job) {
        job.topic("readings", as: .json(Reading.self)).keyBy(\.device)
            .mapWithState(Int.self, timeout: .minutes(30)) { device, reading, count -> String? in
                if reading == nil { return "\(device) stopped after \(count ?? 0) readings" }
                count = (count ?? 0) + 1
                return nil
            }
            .to(.topic("runs", as: .string))
    }

    static func updateStateByKey(_ job: Job) {
        let readings = job.topic("readings", as: .json(Reading.self)).keyBy(\.device)
        readings.updateStateByKey(100) { credit, _ in credit = max(credit - 1, 0) }
            .to(.topic("credits", as: .json))
        readings.updateStateByKey(ttl: .days(1), name: "counts") { (batch, count: Int?) in
            (count ?? 0) + batch.count
        }.to(.topic("counts", as: .json))
    }

    static func distinct(_ job: Job) {
        job.topic("readings", as: .json(Reading.self)).keyBy(\.id).distinct(ttl: .hours(1))
            .to(.topic("unique-readings", as: .json))
    }
}
