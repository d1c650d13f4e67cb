import Foundation
import MillraceAWS
import MillraceStreams
import Testing

/// KPL aggregates in the lower of two shards. The vectors were encoded with Python's hashlib.
@Suite struct KPLAggregateTests {
    /// Key a with x and a tag; key b with y and the explicit hash key 5; an unknown field.
    private let valid = "84mawgoBYQoBYhIBNRoKCAAaAXgiAwoBdBoHCAEQABoBeUgBKFBW66Gd1mbey8HfLL5nLA=="

    private func read(
        _ base64: String, misrouted: KinesisMisroutedAggregates = .drop, isSplit: Bool = false,
        change: (inout [UInt8]) -> Void = { _ in }
    ) throws -> KinesisConsumer {
        var data = Array(try #require(Data(base64Encoded: base64)))
        change(&data)
        let server = FakeKinesis(shards: isSplit ? 1 : 2)
        if isSplit { server.split(0) }
        server.put(data, shard: isSplit ? 1 : 0)
        server.put("next", shard: isSplit ? 1 : 0)
        let consumer = KinesisConsumer(server)
        consumer.misrouted = misrouted
        try consumer.readToEnd()
        return consumer
    }

    @Test func anAggregateBecomesSeparateRecords() throws {
        let consumer = try read(valid)
        #expect(consumer.values == ["x", "y", "next"])
        #expect(consumer.records.map(\.key) == ["a", "b", "k"].map { Array($0.utf8) })
        #expect(consumer.records[1].location?.hasSuffix("0:1") == true)
    }

    @Test func dataWithAnotherChecksumIsAnOrdinaryRecord() throws {
        let records = try read(valid) { $0[6] ^= 1 }.records
        #expect(records.count == 2 && records[0].value.first == 0xF3 && records[0].rejection == nil)
    }

    /// The MD5 of key b is in the upper half of the hash keys.
    @Test func anAggregateWithAKeyOfAnotherShardIsDroppedAfterAResharding() throws {
        let aggregate = "84mawgoBYQoBYhoFCAAaAXgaBQgBGgF5sAMZCa51iRypSs7C7M4xJQ=="
        #expect(try read(aggregate, misrouted: .keep, isSplit: true).values == ["x", "y", "next"])
        #expect(try read(aggregate).values == ["x", "y", "next"])
        #expect(try read(aggregate, misrouted: .reject).records.first?.rejection != nil)
        let consumer = try read(aggregate, isSplit: true)
        #expect(consumer.values == ["next"])
        #expect(consumer.context.counters["misrouted_aggregates"] == 1)
    }

    @Test(arguments: [
        ("84mawhoFeEuFYkQn1tk/EeTKwQM/nio=", "truncated"),
        ("84mawhr///////////8BrvT++3dP9r1JWG71la7PAg==", "truncated"),
        ("84mawgj//////////////wlwQjfk0K8xNkldsyBD63o=", "too long"),
        ("84mawg/YOGkeXUrQaHnKchRC6IPU", "wire type 7"),
        ("84mawgoBYRoFCAEaAXhO6Ns8+GGDEzZ4XYjsQCxN", "key table"),
        ("84mawgoBYRoHCAAQABoBeMzSSpBeolm1qtFPtjhkPd8=", "key table"),
        ("84mawgoBYRoCCABvnF0C2V+96G7N1FNn1/a0", "no data"),
        ("84mawhIBevrDgOJY/2+X2Eg4QxCU+Hw=", "128-bit"),
    ])
    func aMalformedAggregateIsABadRecord(base64: String, cause: String) throws {
        let consumer = try read(base64)
        #expect(consumer.records.first?.rejection?.contains(cause) == true)
        #expect(consumer.values.dropFirst() == ["next"])
    }
}
