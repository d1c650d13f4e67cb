internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol

/// What a leader asks the controller about its ISRs. It is granted only as of the state that it was
/// asked about: another one may have come in between.
struct ISRQuestion {
    let request: AlterPartitionRequest
    private let version: Int16

    /// - Parameter frame: a request without its size; nil if it is another one.
    init?(_ frame: [UInt8]) {
        guard frame.count > 1, frame[0] == 0,
            ApiKey(rawValue: Int16(frame[1])) == .alterPartition
        else { return nil }
        let found = frame.withUnsafeBytes { bytes -> (AlterPartitionRequest, Int16)? in
            do throws(CodecError) {
                var reader = ByteReader(bytes)
                let version = try RequestHeader.read(from: &reader).requestApiVersion
                return (try AlterPartitionRequest(from: &reader, version: version), version)
            } catch {
                // An answer looks like one.
                return nil
            }
        }
        guard let found else { return nil }
        (request, version) = found
    }

    func check(_ answer: [UInt8], _ world: World) {
        let version = version
        let response = ClientLinks.read(answer, .alterPartition, version) {
            (reader) throws(CodecError) in
            try AlterPartitionResponse(from: &reader, version: version)
        }
        for topic in response?.topics ?? [] {
            let asked = request.topics.first { $0.topicId == topic.topicId }
            for partition in topic.partitions where partition.errorCode == 0 {
                let question = asked?.partitions.first {
                    $0.partitionIndex == partition.partitionIndex
                }
                guard let question, partition.partitionEpoch > question.partitionEpoch + 1 else {
                    continue
                }
                world.violated(
                    "AlterPartition applies only to the requested partition epoch",
                    "\(topic.topicId)-\(partition.partitionIndex): \(question.partitionEpoch) "
                        + "became \(partition.partitionEpoch)")
            }
        }
    }
}
