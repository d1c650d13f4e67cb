import MillraceBase
import MillraceClientCore
import MillraceProtocol
import MillraceRecords
import Testing

struct DetachedFetchTests {
    /// A cut first batch stays, so that the consumer can report it.
    @Test func onlyWholeBatchesAreCopied() {
        var builder = BatchBuilder()
        builder.append(timestamp: Timestamp(1), key: [1], value: [2])
        let batch = builder.finish()
        let frame: [UInt8] = [9] + batch + batch
        for count in 0...2 * batch.count {
            var response = FetchResponse()
            response.responses = [FetchResponse.Response()]
            response.responses[0].partitions = [FetchResponse.Response.Partition()]
            response.responses[0].partitions[0].records = .frame(1..<1 + count)
            let detached = frame.withUnsafeBytes {
                ClientResponse.fetch(response).detached(from: $0)
            }
            guard case .fetch(let copy) = detached,
                case .bytes(let bytes)? = copy.responses[0].partitions[0].records
            else {
                Issue.record("the records are not detached")
                return
            }
            let kept = count < batch.count ? count : count - count % batch.count
            #expect(bytes == Array(frame[1..<1 + kept]))
        }
    }
}
