import MillraceBase
import MillraceStreamCore
import Testing

struct ShuffleTruncationTests {
    @Test func fewLargeBlocksAreTruncatedBySize() {
        var shuffle = ShuffleTruncation()
        shuffle.processed(bytes: 15 << 20, upTo: Offset(60))
        #expect(shuffle.due == nil)
        shuffle.processed(bytes: 1 << 20, upTo: Offset(64))
        #expect(shuffle.due == Offset(64))
        shuffle.truncated(to: Offset(64))
        #expect(shuffle.due == nil)
    }

    @Test func manySmallRecordsAreTruncatedByCount() {
        var shuffle = ShuffleTruncation()
        shuffle.processed(bytes: 10, upTo: Offset(100_001))
        #expect(shuffle.due == Offset(100_001))
        shuffle.truncated(to: Offset(100_001))
        shuffle.processed(bytes: 10, upTo: Offset(100_002))
        #expect(shuffle.due == nil)
    }
}
