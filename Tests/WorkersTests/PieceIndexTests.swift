import MillraceBase
import Testing
import Workers

struct PieceIndexTests {
    /// Indexes keys at consecutive offsets. A leading `-` marks a tombstone.
    private func index(_ keys: String...) -> PieceIndex {
        var index = PieceIndex()
        for (offset, key) in keys.enumerated() {
            index.add(
                key: Array(key.drop { $0 == "-" }.utf8), at: Offset(Int64(offset)),
                isTombstone: key.hasPrefix("-"))
        }
        return index
    }

    @Test func rangeCoversTheNewestPieces() {
        let index = index("a/0", "a/9", "b/0", "a/0", "b/9", "a/9")
        #expect(index.range(of: "a") == Offset(3)...Offset(5))
        #expect(index.range(of: "b") == Offset(2)...Offset(4))
        #expect(index.next == Offset(6))
    }

    @Test func tombstonesAndMalformedKeysLeaveNoEntry() {
        let index = index("a/0", "-a/0", "b", "b/x", "", "-c/0")
        #expect(["a", "b", "c", ""].allSatisfy { index.range(of: $0) == nil })
        #expect(index.next == Offset(6))
    }
}
