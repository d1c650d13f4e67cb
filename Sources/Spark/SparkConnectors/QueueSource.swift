internal import SparkRuntime

/// The source of a context that has only queues, which are in the program. It has no rows.
final class QueueSource: StreamSource {
    let name = "queueStream"

    func open(at position: String?, _ context: SourceContext) -> String { "0" }
    func refresh() {}
    func end(after start: String, isLimited: Bool) -> String { start }

    func reader(from start: String, to end: String, columns: [[Int]]) -> any RowReader {
        ValueRowReader(columns: columns) { nil }
    }
}
