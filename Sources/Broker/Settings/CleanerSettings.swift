/// What compaction may use. The settings may change while the node runs.
package struct CleanerSettings: Equatable, Sendable {
    /// `log.cleaner.threads`
    package var threads = 1
    /// Of the tables of keys of all threads.
    package var keyBytesMax = 128 << 20
    /// What they may read and write a second.
    package var bytesPerSecond = Double.greatestFiniteMagnitude

    package init(_ view: BrokerConfigView) {
        if case .integer(let count)? = view.value("log.cleaner.threads") {
            threads = max(1, Int(count))
        }
        if case .integer(let bytes)? = view.value("log.cleaner.dedupe.buffer.size") {
            keyBytesMax = Int(bytes)
        }
        if case .number(let limit)? = view.value("log.cleaner.io.max.bytes.per.second") {
            bytesPerSecond = max(1, limit)
        }
    }
}
