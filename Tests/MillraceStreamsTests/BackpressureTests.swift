import MillraceBase
import MillraceClientCore
import MillraceStreamCore
import MillraceStreams
import Testing

/// Lanes pause their sources instead of buffering without bound. The limit is 512 KiB here.
struct BackpressureTests {
    let cluster = FakeCluster()

    init() {
        cluster.lanes = 2
        cluster.fetchLimits = [NamedPartition("in", 0): 1]
    }

    /// Writes 1,500 records of 1 KiB to partition 0, a minute apart.
    private func backfill() {
        let padding = String(repeating: "x", count: 1024)
        for minute: Int64 in 0..<1500 { cluster.write("\(minute)\(padding)", minute: minute) }
    }

    @Test(arguments: [false, true])
    func aPartitionFarAheadOfAJoinIsPausedAndNotIdle(isBehindAShuffle: Bool) throws {
        backfill()
        cluster.write("slow", to: 1)
        let job = try JobRun(cluster) { job in
            job.idleTimeout = .seconds(60)
            let source = job.topic("in", as: .string)
            let keyed = (isBehindAShuffle ? source.repartition() : source).keyBy {
                String($0.prefix(4))
            }
            keyed.join(keyed, within: .seconds(1)) { left, _ in left.count }
                .to(.topic("out", as: .json))
        }
        job.pass(.seconds(20))
        #expect(job.statuses[0].lag > 1000)
        #expect(job.statuses[0].waitingFor?.hasSuffix("to catch up with in-0") == true)
        // The slow partition becomes idle, which lets the watermark advance.
        job.pass(.seconds(120))
        #expect(job.statuses[0].waitingFor == nil)
        #expect(try cluster.values(of: "out").count == 1501)
        #expect(job.lateCount == 0)
    }

    @Test func lateRecordsDoNotPauseTheirPartition() throws {
        cluster.write("far in the future", minute: 1_000_000)
        backfill()
        cluster.write("slow", to: 1)
        let job = try JobRun(cluster) { job in
            job.idleTimeout = nil
            job.topic("in", as: .string).keyBy { $0 }.window(.session(gap: .minutes(1)))
                .countByKey().to(.topic("out", as: .json))
        }
        job.pass(.seconds(30))
        #expect(job.lateCount == 1500)
    }

    @Test func sourcesArePausedWhileAnotherLaneDoesNotRead() throws {
        let job = try JobRun(cluster) {
            $0.topic("in", as: .string).keyBy { $0 }.repartition().map(\.count)
                .to(.topic("out", as: .json))
        }
        job.pass(.seconds(1))
        job.frozen = [1]
        backfill()
        job.pass(.seconds(20))
        #expect(job.statuses[0].lag > 500)
        #expect(job.statuses[0].waitingFor == "lane 1 to process the records sent to it")
        job.frozen = []
        job.kill(1)
        job.pass(.seconds(60))
        #expect(try cluster.values(of: "out").count == 1500)
    }

    @Test(arguments: [false, true]) func streamsWaitUntilAllLanesHaveLoadedATable(isOnDisk: Bool)
        throws
    {
        cluster.partitionCounts["rows"] = 2
        cluster.write(
            (0..<20).map {
                ProducerRecord(
                    topic: "rows", partition: 1, key: Array("k\($0)".utf8), value: Array("1".utf8))
            })
        for key in 0..<20 { cluster.write("k\(key)") }
        let job = try JobRun(cluster, copies: isOnDisk ? CopyDirectory() : nil) { job in
            let rows = job.table("rows", key: String.self, as: .json(Int.self))
            job.topic("in", as: .string).keyBy { $0 }.join(rows) { $1 }.to(.topic("out", as: .json))
        }
        job.frozen = [1]
        job.pass(.seconds(3))
        #expect(job.statuses[0].waitingFor == "all lanes to load rows")
        job.frozen = []
        job.pass(.seconds(5))
        #expect(try cluster.values(of: "out") == Array(repeating: "1", count: 20))
    }
}
