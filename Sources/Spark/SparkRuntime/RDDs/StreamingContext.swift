internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
internal import SQLPython
internal import SQLValues
internal import SparkWire

/// What makes a streaming query a `StreamingContext`. streaming/graph.py writes it as JSON.
///
/// The query's columns are the number of a source, a topic, a partition, an offset, a key and a
/// value. Other sources than Kafka have only the first and the last.
package struct ContextOptions: StatusRecord, Sendable {
    /// The option of `writeStream` that has this value.
    package static let key = "millrace.context"

    /// In milliseconds, like all times here.
    package var interval: Int64
    /// The longest outage whose batches are still run.
    package var catchUp: Int64
    /// The most partitions of a source other than Kafka.
    package var parallelism: Int
    /// Whether a job continues from its last run.
    package var resumes: Bool
    /// Describes each part of the program that has stored state.
    package var layout: [String]

    /// The time of the batch after the one at `previous`, which is 0 before the first.
    func nextTime(after previous: Int64, now: Int64) -> Int64 {
        let next = (previous / interval + 1) * interval
        return previous == 0 || now - next > catchUp ? (now / interval + 1) * interval : next
    }
}

/// The input of one batch of a `StreamingContext`.
package struct ContextBatch {
    /// What one partition of `blocks` has.
    package struct Partition: Codable {
        var source: Int
        var rows = 0
        var topic: String?
        var partition: Int32?
        var start: Int64?
        var end: Int64?
    }

    package let id: Int64
    package let time: Int64
    /// Column blocks with the offsets, keys and values.
    package let blocks: BlockSet
    package let partitions: [Partition]

    /// Gives each Kafka partition its own, also an empty one.
    /// - Parameter ranges: What the batch has read, by the number of the source.
    init(
        _ rows: StoredRows, log: TriggerLog, ranges: [(source: Int, ranges: OffsetRanges)],
        parallelism: Int, budget: Int
    ) throws {
        var found = ranges.flatMap { source, ranges in
            ranges.sorted { $0.key < $1.key }.map {
                Partition(
                    source: source, topic: $0.topic, partition: $0.index, start: $1.lowerBound,
                    end: $1.upperBound)
            }
        }
        let encoded = BlockSet.Builder(budget: budget)
        let writer = ValueWriter()
        rows.forEachBatch { batch in
            var rest = batch.rows[...]
            while let first = rest.first {
                let run = Selection(rebasing: rest.prefix(Self.runLength(of: rest, in: batch)))
                rest = rest.dropFirst(run.count)

                let columns = batch.columns
                let source = Int(columns[0].integers[first])
                let isTopic = !columns[1].nulls[first]
                let topic =
                    isTopic ? String(decoding: columns[1].strings[first], as: UTF8.self) : nil
                let index = isTopic ? Int32(columns[2].integers[first]) : nil
                let known = found.firstIndex {
                    $0.source == source && $0.partition == index && $0.topic == topic
                }
                if known == nil { found.append(Partition(source: source)) }
                let number = known ?? found.count - 1
                found[number].rows += run.count

                let part = Batch(columns: Array(columns[3...]), rows: run, details: batch.details)
                ColumnBlock.write(part, to: writer.reset())
                encoded.add(writer.bytes, to: number)
            }
        }
        let whole = try encoded.finish(partitions: found.count).partitions
        var pieces: [(Partition, [BlockSet.Block])] = []
        for (var partition, blocks) in zip(found, whole) {
            let count = partition.topic == nil ? max(min(parallelism, blocks.count), 1) : 1
            for piece in 0..<count {
                let range = piece * blocks.count / count..<(piece + 1) * blocks.count / count
                pieces.append((partition, Array(blocks[range])))
                partition.rows = 0
            }
        }
        id = log.batchID
        time = log.timestamp
        blocks = BlockSet(pieces.map(\.1))
        partitions = pieces.map(\.0)
    }

    /// How many of the first rows are from one partition, and fit into one block.
    private static func runLength(of rows: Selection.SubSequence, in batch: Batch) -> Int {
        guard let first = rows.first else { return 0 }
        let sources = batch.columns[0]
        let topics = batch.columns[1]
        let indexes = batch.columns[2]
        let contents = (keys: batch.columns[4], values: batch.columns[5])
        let isTopic = !topics.nulls[first]
        var bytes = 0
        return rows.prefix { row in
            guard bytes <= BlockSet.columnBlockBytes,
                sources.integers[row] == sources.integers[first],
                !isTopic
                    || indexes.integers[row] == indexes.integers[first]
                        && compareBytes(topics.strings[row], topics.strings[first]) == 0
            else { return false }
            if !contents.keys.nulls[row] { bytes += contents.keys.strings[row].count }
            if !contents.values.nulls[row] { bytes += contents.values.strings[row].count }
            return true
        }.count
    }
}

/// The program's side of a `StreamingContext`. Only the query's thread calls it.
package protocol ContextHandler: Sendable {
    /// Gets the stored sets before the first batch.
    func restore(_ sets: [String: BlockSet])
    /// Runs the outputs of a batch.
    /// - Returns: the sets that its commit stores. Nil deletes one.
    func run(_ batch: ContextBatch) throws -> [String: BlockSet?]
}
