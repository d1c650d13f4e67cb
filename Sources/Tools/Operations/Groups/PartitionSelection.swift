/// Parses arguments of the form `TOPIC[:PARTITION,...]`.
package enum PartitionSelection {
    /// Returns the partitions per topic, or nil for all of them. Entries for one topic add up.
    package static func parse(_ texts: [String]) throws(OperationError) -> [String: [Int32]?] {
        var wanted: [String: [Int32]?] = [:]
        for text in texts {
            // "clicks:" may come from an unset shell variable, and must not select everything.
            let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
            let topic = String(parts[0])
            guard !topic.isEmpty else {
                throw OperationError(
                    "\"\(text)\" has no topic name; use TOPIC or TOPIC:PARTITION,...", .invalid)
            }
            guard parts.count == 2 else {
                wanted[topic] = .some(nil)
                continue
            }
            let partitions = parts[1].split(separator: ",", omittingEmptySubsequences: false)
                .map { Int32($0) }
            guard !partitions.contains(nil) else {
                throw OperationError(
                    "\"\(text)\" is not TOPIC:PARTITION,... (all partitions: \(topic))", .invalid)
            }
            // Nil means that all partitions are already selected.
            guard var named = wanted[topic, default: []] else { continue }
            for case let partition? in partitions where !named.contains(partition) {
                named.append(partition)
            }
            wanted[topic] = named
        }
        return wanted
    }
}
