internal import MillraceClientCore
internal import MillraceStreamCore

/// One process's share of the rounds and the output of an attempt.
final class SpreadShare {
    let spread: SpreadLanes
    /// The trigger's rows for the output partitions that this process writes.
    var rows: [TriggerRow] = []
    /// The trigger's rows from the lanes of this process, which it writes to a file.
    var held: [TriggerRow] = []
    private unowned let job: TriggerJob

    init(
        _ job: TriggerJob, _ lanes: DrivenLanes, _ layout: LaneLayout, own: Int,
        _ link: SimulatedLink
    ) {
        self.job = job
        spread = SpreadLanes(
            lanes, layout: layout, own: own, link: link, sharesResults: !job.hasExternalSink,
            bug: job.bug)
        spread.sendResults = { [unowned self] in sendResults(over: link) }
    }

    func begin() {
        rows = []
        held = []
    }

    private func partition(of row: TriggerRow) -> Int32 {
        Int32(truncatingIfNeeded: row.key.magnitude % UInt64(job.outputPartitions))
    }

    /// With an external sink, the driver gets all rows, and writes them for `TriggerHistory`.
    private func writer(of partition: Int32) -> Int {
        job.hasExternalSink
            ? 0 : spread.layout.writer(ofPartition: partition, of: TriggerPlan.output)
    }

    private func sendResults(over link: SimulatedLink) -> Set<Int> {
        let found = spread.driven.records.map { TriggerRow($0.value ?? []) }
        spread.driven.records = []
        held += found
        let byWriter = Dictionary(grouping: found) {
            job.hasExternalSink
                ? 0 : spread.writer(ofPartition: partition(of: $0), of: TriggerPlan.output)
        }
        rows += byWriter[spread.own] ?? []
        for peer in spread.peers {
            guard let bytes = byWriter[peer]?.flatMap(\.bytes) else { continue }
            bytes.withUnsafeBufferPointer { link.send(.results, $0, to: peer) }
        }
        return Set(byWriter.keys).subtracting([spread.own])
    }

    /// - Returns: nil until the round has ended.
    func advance() throws -> TriggerDriver.Event? {
        guard let event = try spread.advance() else { return nil }
        rows += spread.results.flatMap { TriggerRow.rows(in: $0.numbers[...]) }
        return event
    }

    /// The records that this process writes to the output.
    func output(of trigger: TriggerPosition) -> [ProducerRecord] {
        let own = (0..<job.outputPartitions).filter { writer(of: $0) == spread.own }
        return rows.map {
            ProducerRecord(topic: TriggerPlan.output, partition: partition(of: $0), value: $0.bytes)
        } + own.map { trigger.record(in: NamedPartition(TriggerPlan.output, $0)) }
    }
}
