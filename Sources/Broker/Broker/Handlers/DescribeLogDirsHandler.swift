internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import Settings
internal import Storage

/// Answers DescribeLogDirs, with what all shards say of their partitions.
enum DescribeLogDirsHandler {
    static func handle(
        _ request: DescribeLogDirsRequest, _ context: RequestContext, _ shard: Shard
    ) {
        let wanted = request.topics.map { asked in
            Dictionary(asked.map { ($0.topic, Set($0.partitions)) }) { $0.union($1) }
        }
        let everywhere = (0..<shard.identity.count).map {
            ($0, PartitionQuery.sizes(topics: wanted))
        }
        shard.queries.ask(Dictionary(uniqueKeysWithValues: everywhere), shard) { shard, answers in
            var sizes: [String: [(Int32, Int64)]] = [:]
            for case .sizes(let found) in answers {
                for element in found {
                    sizes[element.topic, default: []].append((element.partition, element.bytes))
                }
            }
            var response = answer(sizes, of: shard.identity.directory)
            let isCordoned = shard.view?.image.isCordoned(shard.identity.settings.nodeID) ?? false
            for index in response.results.indices {
                response.results[index].isCordoned = isCordoned
            }
            shard.reply(context.token, response)
        }
    }

    private static func answer(
        _ sizes: [String: [(Int32, Int64)]], of directory: LogDirectory
    ) -> DescribeLogDirsResponse {
        var response = DescribeLogDirsResponse()
        var result = DescribeLogDirsResponse.Result()
        result.logDir = directory.path
        if directory.offlineCause != nil {
            result.errorCode = ErrorCode.kafkaStorageError.rawValue
            response.results = [result]
            return response
        }
        for (name, partitions) in sizes.sorted(by: { $0.key < $1.key }) {
            var topic = DescribeLogDirsResponse.Result.Topic()
            topic.name = name
            for (index, bytes) in partitions.sorted(by: { $0.0 < $1.0 }) {
                var partition = DescribeLogDirsResponse.Result.Topic.Partition()
                (partition.partitionIndex, partition.partitionSize) = (index, bytes)
                topic.partitions.append(partition)
            }
            result.topics.append(topic)
        }
        do throws(FileFault) {
            let space = try directory.fileSystem.space(directory.path)
            (result.totalBytes, result.usableBytes) = (space.total, space.usable)
        } catch {
            (result.totalBytes, result.usableBytes) = (-1, -1)  // Kafka's "not known"
        }
        response.results = [result]
        return response
    }
}
