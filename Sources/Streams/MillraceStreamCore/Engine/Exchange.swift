internal import MillraceBase
internal import MillraceProtocol
internal import MillraceStreams

/// Moves elements to the lanes that own their keys. Elements for this lane skip the shuffle topic.
///
/// Aggregations send one record per combined value. Other operators send blocks of elements.
final class Exchange {
    /// A block is sent once it has this size.
    private static let blockBytes = 256 << 10

    private let scope: LaneScope
    private let wiring: Wiring
    private let control: ControlRecords
    /// Combined values on their way to one operator of this lane.
    private let values = RecordChunk()
    /// The block that is being filled for each lane.
    private let blocks: [StoreKey]
    /// How many elements each operator has received.
    private(set) var received: [Int: Int] = [:]

    init(_ scope: LaneScope, _ wiring: Wiring, _ control: ControlRecords) {
        self.scope = scope
        self.wiring = wiring
        self.control = control
        blocks = (0..<scope.lanes).map { _ in StoreKey() }
    }

    // MARK: Receiving

    /// Passes records of the shuffle partition to their operators.
    /// - Parameter onSignal: gets watermarks and other messages between lanes.
    func receive(_ chunk: RecordChunk, onSignal: (LaneKey, RawRecord) -> Void) {
        var target: Int?
        var label = ""
        for record in chunk.all {
            guard let (key, own) = LaneKey.split(record, likelyName: label) else { continue }
            if key.name != label {
                deliverValues(to: target)
                label = key.name
                target = scope.receivers[key.name]
            }
            switch key.kind {
            case .moved:
                if values.isFull { deliverValues(to: target) }
                values.append(own, at: .none)
            case .block:
                guard let target, let block = own.valueBytes else { continue }
                deliver(block, to: target, input: Int(key.slice))
            case .time: onSignal(key, own)
            case .state, .position, .plan: break
            }
        }
        deliverValues(to: target)
    }

    private func deliverValues(to node: Int?) {
        if let node, values.count > 0 {
            received[node, default: 0] += values.count
            wiring.sources[node]?(values.records)
        }
        values.removeAll()
    }

    func deliver(_ block: Bytes, to node: Int, input: Int) {
        if input == PeerChannel.input { return wiring.peers[node]?.receive(block) ?? () }
        let count = wiring.receivers[node]?.receive(block, input: input) ?? 0
        received[node, default: 0] += count
    }

    // MARK: Sending

    /// Routes what the writers of an operator have collected in this batch.
    func route(to node: Node) {
        routeValues(to: node)
        for (number, input) in node.exchange.enumerated() {
            guard let sender = wiring.senders[input.writer] else { continue }
            let elements = sender.block.bytes
            if scope.lanes > 1 { split(elements, for: node.id, input: number, route: input.route) }
            let isLocal = scope.lanes == 1 || input.route == .allLanes
            let own = blocks[Int(scope.lane)]
            deliver(isLocal ? elements : own.bytes, to: node.id, input: number)
            own.reset()
            sender.block.reset()
        }
    }

    /// Sends what an iterating operator has addressed to its peers in this batch.
    func sendToPeers(of node: Int) {
        guard let channel = wiring.peers[node] else { return }
        let key = LaneKey(kind: .block, name: scope.labels[node], slice: Int64(PeerChannel.input))
        for (lane, record) in channel.outgoing {
            control.send(key.bytes(), record, to: Int32(lane))
        }
        channel.outgoing = []
    }

    /// Routes the combined values of an aggregation.
    func routeValues(to node: Node) {
        guard let written = wiring.shuffles[node.id] else { return }
        var prefix = KeyPrefix(kind: .moved, name: scope.labels[node.id])
        if let writer = node.shuffled { wiring.counter(writer).pointee += written.count }
        written.forEach { record, slice in
            let owner = scope.owner(of: record.keyBytes ?? noBytes)
            guard owner == scope.lane else {
                return control.send(
                    prefix: prefix.bytes(slice: slice), key: record.keyBytes,
                    value: record.valueBytes, to: owner)
            }
            var element = record
            element.time = slice
            if values.isFull { deliverValues(to: node.id) }
            values.append(element, at: .none)
        }
        deliverValues(to: node.id)
        written.removeAll()
    }

    /// Sends the other lanes their elements, and leaves those routed here by key in this lane's
    /// block.
    private func split(_ elements: Bytes, for node: Int, input: Int, route: ExchangeInput.Route) {
        let key = LaneKey(kind: .block, name: scope.labels[node], slice: Int64(input)).bytes()
        let others = scope.otherLanes
        func send(to lane: Int32) {
            let block = blocks[Int(lane)]
            if !block.bytes.isEmpty { control.send(key, Array(block.bytes), to: lane) }
            block.reset()
        }
        func add(_ element: Bytes, for lane: Int32) {
            let size = blocks[Int(lane)].append(bytes: element).bytes.count
            if size >= Self.blockBytes, lane != scope.lane { send(to: lane) }
        }
        _ = ExchangeElement.forEach(in: elements, input: input) { element, encoded in
            guard let lane = scope.owner(of: element.key, by: route) else {
                return others.forEach { add(encoded, for: $0) }
            }
            add(encoded, for: lane)
        }
        for lane in others { send(to: lane) }
    }
}

extension LaneScope {
    @inline(__always)
    fileprivate func owner(of key: Bytes) -> Int32 {
        lanes > 1 ? Hashes.partition(forKey: UnsafeRawBufferPointer(key), count: lanes) : 0
    }

    /// The lane that gets an element; nil if all do.
    @inline(__always)
    func owner(of key: Bytes, by route: ExchangeInput.Route) -> Int32? {
        switch route {
        case .key: owner(of: key)
        case .allLanes: nil
        case .bucket(let limit): StateLayout.owner(ofBucket: key, limit: limit, lanes: lanes)
        }
    }
}
