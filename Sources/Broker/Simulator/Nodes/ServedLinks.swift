internal import Broker
internal import MillraceBase

/// The connections that a loop has accepted, as the machines name them.
final class ServedLinks: LinkOwner {
    /// What the loop is told of them.
    enum Event {
        case opened(ConnectionKey, ConnectionInfo)
        case frame(ConnectionKey, [UInt8])
        case closed(ConnectionKey)
    }

    private let thread: SimulatedThread
    private let tell: (Event) -> Void
    private var slots: [(generation: UInt32, end: LinkEnd?)] = []
    private var free: [Int] = []

    init(_ thread: SimulatedThread, _ tell: @escaping (Event) -> Void) {
        (self.thread, self.tell) = (thread, tell)
    }

    func accept(_ end: LinkEnd, listener: String) -> any LinkOwner {
        let slot = free.popLast() ?? slots.count
        if slot == slots.count { slots.append((0, nil)) }
        slots[slot].generation += 1
        slots[slot].end = end
        end.number = slot
        let key = key(slot)
        thread.run { [unowned self] in
            tell(.opened(key, ConnectionInfo(listener: listener, clientHost: "/host-\(end.host)")))
        }
        return self
    }

    private func key(_ slot: Int) -> ConnectionKey {
        ConnectionKey(slot: UInt32(slot), generation: slots[slot].generation)
    }

    private func end(of key: ConnectionKey) -> LinkEnd? {
        let slot = Int(key.slot)
        return slots[slot].generation == key.generation ? slots[slot].end : nil
    }

    /// - Parameter frame: without its size.
    func send(_ frame: [UInt8], on key: ConnectionKey) {
        if let end = end(of: key) { thread.world.network.send(frame, from: end) }
    }

    /// Closes once what was sent has left.
    func close(_ key: ConnectionKey) {
        guard let end = end(of: key) else { return }
        thread.world.network.close(end)
        gone(Int(key.slot))
    }

    func closeAll(_ body: (LinkEnd) -> Void) {
        for slot in slots.indices { if let end = slots[slot].end { body(end) } }
        slots = slots.map { ($0.generation, nil) }
    }

    private func gone(_ slot: Int) {
        let key = key(slot)
        slots[slot].end = nil
        thread.run { [unowned self] in
            tell(.closed(key))
            free.append(slot)
        }
    }

    func received(_ frame: [UInt8], on end: LinkEnd) {
        let key = key(end.number)
        thread.run { [unowned self] in if self.end(of: key) != nil { tell(.frame(key, frame)) } }
    }

    func closed(_ end: LinkEnd, isRefused: Bool) {
        // What came before is taken first.
        thread.run { [unowned self] in
            if slots[end.number].end === end { gone(end.number) }
        }
    }
}
