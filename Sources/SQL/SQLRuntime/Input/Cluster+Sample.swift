internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreams
internal import QueryHost

/// Where a record is in its topic.
package typealias SamplePosition = (partition: Int32, offset: Int64)

// Samples a topic for schema inference.
extension Cluster {
    /// The most bytes that are kept from each end of a topic.
    private static let sampleBytes = 32 << 20
    /// Limits the search through aborted transactions.
    private static let fetchesPerEnd = 32

    /// The values of the first and last committed records of each partition; nil without the topic.
    /// - Parameter records: are added at the end, unless they no longer exist.
    func sample(_ topic: String, recordsPerEnd: Int, including records: [SamplePosition])
        throws(HostError) -> [[UInt8]]?
    {
        try read([topic]) { reader, partitions in
            guard !partitions.isEmpty else { return nil }
            var positions = try await reader.committedOffsets(partitions, at: .earliest)
            let ends = try await reader.committedOffsets(partitions, at: .latest)
            var chosen: [[UInt8]] = []
            for (index, offset) in records {
                guard let (partition, start) = positions.first(where: { $0.key.index == index })
                else { continue }
                var position = [partition: max(offset, start)]
                chosen += try await Self.values(reader, from: &position, to: ends, 1)
            }
            let first = try await Self.values(reader, from: &positions, to: ends, recordsPerEnd)
            positions.merge(ends) { max($0, $1 - Int64(recordsPerEnd)) }
            let last = try await Self.values(reader, from: &positions, to: ends, recordsPerEnd)
            return first + last + chosen
        }
    }

    /// Reads up to `limit` values from each partition, and moves the positions past them.
    private static func values(
        _ reader: PartitionReader, from positions: inout [NamedPartition: Int64],
        to ends: [NamedPartition: Int64], _ limit: Int
    ) async throws -> [[UInt8]] {
        var values: [NamedPartition: [[UInt8]]] = [:]
        var sizes: [NamedPartition: Int] = [:]
        let share = sampleBytes / max(positions.count, 1)
        for _ in 0..<fetchesPerEnd {
            let open = positions.filter {
                $1 < ends[$0] ?? 0 && values[$0, default: []].count < limit
                    && sizes[$0, default: 0] < share
            }
            guard !open.isEmpty else { break }
            let extents = open.mapValues {
                PartitionReader.Extent(offset: $0, bytes: min(share, 512 << 10))
            }
            for (partition, result) in await reader.fetch(extents, isolation: .readCommitted) {
                guard case .records(let fetched) = try result.get() else { continue }
                let isComplete = try scan(fetched) { details, _, value in
                    guard let value else { return true }
                    let prefix = details.headers.last { $0.name == "__value_schema_id" }?.value
                    values[partition, default: []].append((prefix ?? []) + value)
                    sizes[partition, default: 0] += value.count
                    positions[partition] = details.offset + 1
                    return values[partition, default: []].count < limit
                        && sizes[partition, default: 0] < share
                }
                if isComplete { positions[partition] = fetched.next.rawValue }
            }
        }
        return values.sorted { $0.key < $1.key }.flatMap(\.value)
    }
}
