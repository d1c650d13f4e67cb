internal import SQLEngine
internal import SQLValues
internal import SparkConnectors
internal import SparkWire

// The settings `spark.millrace.*`.
extension ResourceSettings {
    /// The name of a setting.
    enum Key: String, CaseIterable {
        case lanes = "spark.millrace.lanes"
        case threads = "spark.millrace.threads"
        case memory = "spark.millrace.memory"
        case state = "spark.millrace.state"
        case splitBytes = "spark.millrace.splitBytes"
        case joinPasses = "spark.millrace.joinPasses"

        init(named name: String) throws(SparkError) {
            guard let key = Key(rawValue: name) else {
                let known =
                    (Self.allCases.map(\.rawValue) + [
                        SessionConfig.standbysKey, SessionConfig.kafkaServersKey,
                        SessionConfig.statePackagesKey, SessionConfig.intervalKey,
                        SessionConfig.timeAheadKey, SharedPaths.key,
                    ] + PinnedSetting.allCases.map(\.rawValue))
                    .joined(separator: ", ")
                throw SparkError(.illegalArgument, "unknown setting \(name); use one of \(known)")
            }
            self = key
        }

        var validValues: String {
            switch self {
            case .lanes, .threads: "a number from 1 to 256"
            case .memory: "a size with a unit, such as 512m or 4g"
            case .state: "auto, memory or rocksdb"
            case .splitBytes: "a size with a unit of up to 1g, such as 2m"
            case .joinPasses:
                "none, or some of " + JoinPass.allCases.map(\.rawValue).joined(separator: ",")
            }
        }
    }

    private static let providerKey = "spark.sql.streaming.stateStore.providerClass"

    /// - Parameter values: A session's settings, which `set` has accepted.
    init(checked values: [String: String]) {
        self.init()
        if values[Self.providerKey]?.hasSuffix("RocksDBStateStoreProvider") == true {
            state = .rocksdb
        }
        for key in Key.allCases {
            if let value = values[key.rawValue] { _ = set(key, to: value.lowercased()) }
        }
    }

    /// - Parameter word: In lower case.
    /// - Returns: false if it is not valid.
    mutating func set(_ key: Key, to word: String) -> Bool {
        let count = Int(word).flatMap { (1...256).contains($0) ? $0 : nil }
        let size = Self.size(word)
        let passes = word.split(whereSeparator: ", ".contains).map { name in
            JoinPass.allCases.first { $0.rawValue.lowercased() == name }
        }
        switch key {
        case .lanes: lanes = count
        case .threads: threads = count
        case .memory: memory = size
        case .state: state = State(rawValue: word) ?? state
        case .splitBytes: splitBytes = size ?? splitBytes
        case .joinPasses: joinPasses = Set(passes.compactMap(\.self))
        }
        return switch key {
        case .lanes, .threads: count != nil
        case .memory: size != nil
        case .state: State(rawValue: word) != nil
        case .splitBytes: size ?? .max <= 1 << 30
        case .joinPasses: word == "none" || !passes.contains(nil)
        }
    }

    /// The value that applies.
    func text(of key: Key) -> String {
        switch key {
        case .lanes: "\(laneCount)"
        case .threads: "\(threadCount)"
        case .memory: "\(memoryBytes >> 20)m"
        case .state: state.rawValue
        case .splitBytes: "\(splitBytes >> 20)m"
        case .joinPasses:
            JoinPass.allCases.filter(joinPasses.contains).map(\.rawValue).joined(separator: ",")
        }
    }

    /// A bare number is refused, because Spark reads some as bytes and others as MiB.
    private static func size(_ word: String) -> Int? {
        let digits = word.prefix(while: \.isNumber)
        let unit = word.drop(while: \.isNumber)
        let units = [
            ["b"], ["k", "kb", "kib"], ["m", "mb", "mib"], ["g", "gb", "gib"], ["t", "tb", "tib"],
        ]
        guard let power = units.firstIndex(where: { $0.contains(String(unit)) }),
            let number = Int(digits), (1...1 << (50 - 10 * power)).contains(number)
        else { return nil }
        return number << (10 * power)
    }
}
