internal import BrokerProtocol
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol

/// A broker that comes back with all that it had may lead as before, for it may be the only one who
/// has it: no matter how many of its lives died before they knew that they were registered.
final class ProofHistory {
    private unowned let world: World
    /// The last life of each broker, if it says that it has everything.
    private var whole: [NodeID: Uuid] = [:]

    init(_ world: World) { self.world = world }

    /// A broker that is the active controller registers without a request on the network.
    func forget(_ node: NodeID) { whole[node] = nil }

    /// - Parameter frame: any request without its size.
    func sends(_ frame: [UInt8]) {
        guard frame.count > 1, frame[0] == 0,
            ApiKey(rawValue: Int16(frame[1])) == .brokerRegistration
        else { return }
        let request = frame.withUnsafeBytes { bytes -> BrokerRegistrationRequest? in
            do throws(CodecError) {
                var reader = ByteReader(bytes)
                let version = try RequestHeader.read(from: &reader).requestApiVersion
                return try BrokerRegistrationRequest(from: &reader, version: version)
            } catch {
                return nil
            }
        }
        guard let request else { return }
        whole[NodeID(request.brokerId)] =
            request.previousBrokerEpoch >= 0 ? request.incarnationId : nil
    }

    func check(_ image: ClusterImage, after last: ClusterImage) {
        let begun = image.brokers.values.filter {
            last.brokers[$0.id]?.incarnation != $0.incarnation
        }
        // A registration of an earlier life may come late, and proves nothing any more.
        guard begun.count == 1, let broker = begun.first, whole[broker.id] == broker.incarnation
        else { return }
        var (changes, lost) = (Int64(0), "")
        for (id, topic) in image.topics {
            for (index, partition) in topic.partitions.enumerated() {
                guard let before = last.topics[id]?[partition: Int32(index)] else { return }
                changes += Int64(partition.partitionEpoch - before.partitionEpoch)
                // Else the ISR has everything alone.
                let minimum = min(world.plan.minInSync, partition.countedReplicas)
                if before.eligibleLeaders.contains(broker.id), partition.isr.count < minimum,
                    !(partition.isr + partition.eligibleLeaders).contains(broker.id)
                {
                    lost = "\(topic.name)-\(index): \(partition), \(before)"
                }
            }
        }
        // With more than this registration it may be another's doing.
        guard !lost.isEmpty, image.end.rawValue - last.end.rawValue == changes + 1 else { return }
        world.violated(
            "a broker that restarts without data loss stays eligible to lead",
            "\(broker.id) is not eligible for \(lost)")
    }
}
