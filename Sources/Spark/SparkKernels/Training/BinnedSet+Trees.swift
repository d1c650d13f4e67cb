extension BinnedSet {
    /// The trees that several processes grow at once, to need fewer messages.
    private static let groupSize = 16
    /// What one step of a tree adds to such a message.
    private static let stepNumbers = 32 << 10

    /// Grows one tree for each seed.
    func grow(seeds: [UInt64], labels: [Double], _ settings: TreeSettings) throws -> [Tree] {
        guard let team = set.team else {
            return try map(seeds) { seed in
                let grower = TreeGrower(self, labels: labels, settings, seed: seed)
                while !grower.isDone {
                    try set.limits.checkCancellation()
                    grower.measure(numbers: 0)
                    grower.decide()
                }
                return grower.tree
            }
        }
        return try stride(from: 0, to: seeds.count, by: Self.groupSize).flatMap { start in
            let growers = try map(Array(seeds[start...].prefix(Self.groupSize))) {
                TreeGrower(self, labels: labels, settings, seed: $0)
            }
            while case let busy = growers.filter({ !$0.isDone }), !busy.isEmpty {
                try set.limits.checkCancellation()
                set.limits.runEach(busy.count) { busy[$0].measure(numbers: Self.stepNumbers) }
                var sums = busy.flatMap(\.numbers)
                try team.add(&sums)
                var rest = sums[...]
                for grower in busy {
                    grower.numbers = Array(rest.prefix(grower.numbers.count))
                    rest = rest.dropFirst(grower.numbers.count)
                }
                set.limits.runEach(busy.count) { busy[$0].decide() }
            }
            return growers.map(\.tree)
        }
    }

    /// Calls `body` on several threads.
    private func map<Value>(_ seeds: [UInt64], _ body: (UInt64) throws -> Value) throws -> [Value] {
        guard seeds.count > 1 else { return try seeds.map(body) }
        var results = [Result<Value, any Error>?](repeating: nil, count: seeds.count)
        results.withUnsafeMutableBufferPointer { shared in
            let results = shared
            set.limits.runEach(seeds.count) { index in
                results[index] = Result { try body(seeds[index]) }
            }
        }
        return try results.compactMap { try $0?.get() }
    }
}
