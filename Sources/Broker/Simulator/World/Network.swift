internal import MillraceBase

/// Who is told of one end of a connection.
protocol LinkOwner: AnyObject {
    /// Somebody listens at the other end.
    func opened(_ end: LinkEnd)
    /// A whole frame without its size.
    func received(_ frame: [UInt8], on end: LinkEnd)
    /// - Parameter isRefused: nobody listened there.
    func closed(_ end: LinkEnd, isRefused: Bool)
}

extension LinkOwner {
    func opened(_ end: LinkEnd) {}
}

/// One end of a connection.
final class LinkEnd {
    fileprivate enum Packet {
        case open(SocketAddress)
        case opened
        case frame([UInt8])
        case close(isRefused: Bool)
    }

    let host: Int
    /// What its owner knows it by.
    var number = 0
    fileprivate weak var owner: (any LinkOwner)?
    fileprivate var peer: LinkEnd?
    fileprivate var isOpen = true
    /// On their way to this end, in order.
    fileprivate var packets = Deque<Packet>()
    fileprivate var lastArrival: Int64 = 0

    fileprivate init(host: Int, owner: (any LinkOwner)?) { (self.host, self.owner) = (host, owner) }
}

/// Where somebody listens.
struct SocketAddress: Hashable {
    var host: Int
    var port: UInt16
}

/// Connections between hosts: what is sent on one arrives in order, whole and late, or the
/// connection ends. While a way is cut, or the host at its end is off, what is sent waits, as it is
/// sent again and again.
final class Network {
    private unowned let world: World
    /// From, to.
    private var cutUntil: [[Int64]]
    private var isOn: [Bool]
    /// Is told what leaves a host, and says how long it is held up.
    var ambush: ((_ frame: [UInt8], _ host: Int) -> Int64)?
    private var listeners: [SocketAddress: (LinkEnd) -> any LinkOwner] = [:]
    private static let repeatAfter: Int64 = 200_000_000
    /// A cut may be mended before its time.
    private static let repeatAfterMax: Int64 = 10_000_000_000

    init(_ world: World, hosts: Int) {
        self.world = world
        cutUntil = Array(repeating: Array(repeating: 0, count: hosts), count: hosts)
        isOn = Array(repeating: true, count: hosts)
    }

    // MARK: Hosts

    func turn(_ host: Int, on isOn: Bool) { self.isOn[host] = isOn }

    func cut(from: Int, to: Int, until: Int64) { cutUntil[from][to] = until }

    func listen(at address: SocketAddress, _ accept: @escaping (LinkEnd) -> any LinkOwner) {
        listeners[address] = accept
    }

    func stopListening(at address: SocketAddress) { listeners[address] = nil }

    func stopListening(_ host: Int) { listeners = listeners.filter { $0.key.host != host } }

    // MARK: Connections

    /// What is sent at once waits until the connection stands.
    func connect(from host: Int, to address: SocketAddress, _ owner: any LinkOwner) -> LinkEnd {
        let near = LinkEnd(host: host, owner: owner)
        let far = LinkEnd(host: address.host, owner: nil)
        (near.peer, far.peer) = (far, near)
        send(.open(address), to: far)
        return near
    }

    func send(_ frame: [UInt8], from end: LinkEnd) {
        guard end.isOpen, let peer = end.peer else { return }
        if let ambush {
            peer.lastArrival = max(peer.lastArrival, world.timeline.now + ambush(frame, end.host))
        }
        send(.frame(frame), to: peer)
    }

    /// Delays everything that is sent from this end next.
    func stall(from end: LinkEnd, for time: Int64) {
        if let peer = end.peer { stall(towards: peer, for: time) }
    }

    /// Delays everything that is sent to this end next.
    func stall(towards end: LinkEnd, for time: Int64) {
        end.lastArrival = max(end.lastArrival, world.timeline.now + time)
    }

    /// The owner closes its end, and hears no more of it; what it has sent arrives before.
    func close(_ end: LinkEnd) {
        guard end.isOpen else { return }
        end.isOpen = false
        if let peer = end.peer { send(.close(isRefused: false), to: peer) }
    }

    /// What has not arrived never does: the connection is about to end with a reset.
    func takeBack(from end: LinkEnd) {
        guard let peer = end.peer else { return }
        var rest = Deque<LinkEnd.Packet>()
        while let packet = peer.packets.popFirst() {
            if case .frame = packet { continue }
            rest.append(packet)
        }
        peer.packets = rest
    }

    /// The host lost its power: nobody is told.
    func forget(_ end: LinkEnd) { end.isOpen = false }

    private func send(_ packet: LinkEnd.Packet, to end: LinkEnd) {
        let time =
            world.timeline.now + world.plan.delay(using: &world.random)
            + world.plan.stall(using: &world.random)
        end.lastArrival = max(end.lastArrival, time)
        end.packets.append(packet)
        world.timeline.at(end.lastArrival) { [unowned self] in arrive(end) }
    }

    private func arrive(_ end: LinkEnd) {
        guard let peer = end.peer else { return }
        let now = world.timeline.now
        let cut = cutUntil[peer.host][end.host]
        guard cut <= now, isOn[end.host] else {
            let delay = isOn[end.host] ? world.plan.delay(using: &world.random) : Self.repeatAfter
            let next = min(max(cut, now), now + Self.repeatAfterMax) + delay
            end.lastArrival = max(end.lastArrival, next)
            return world.timeline.at(end.lastArrival) { [unowned self] in arrive(end) }
        }
        guard let packet = end.packets.popFirst() else { return }
        switch packet {
        case .open(let address):
            if let accept = listeners[address] {
                end.owner = accept(end)
                return send(.opened, to: peer)
            }
            end.isOpen = false
            send(.close(isRefused: true), to: peer)
        case .opened: if end.isOpen { end.owner?.opened(end) }
        case .frame(let frame):
            // Nobody has this end any more: the sender is told so.
            guard end.isOpen else { return send(.close(isRefused: false), to: peer) }
            if world.plan.breaks(using: &world.random) {
                end.isOpen = false
                end.owner?.closed(end, isRefused: false)
                return send(.close(isRefused: false), to: peer)
            }
            world.record.sent(frame, from: peer.host, to: end.host)
            end.owner?.received(frame, on: end)
        case .close(let isRefused):
            let wasOpen = end.isOpen
            end.isOpen = false
            // Who says so has closed its own end.
            (end.peer, peer.peer) = (nil, nil)
            if wasOpen { end.owner?.closed(end, isRefused: isRefused) }
        }
    }
}
