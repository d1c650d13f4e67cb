internal import BrokerProtocol
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol

/// A process that takes itself for a broker, as one does whose configuration was copied. While that
/// broker lives, nobody lets it in.
final class SimulatedImpostor {
    private unowned let world: World
    private let links: ClientLinks

    init(_ world: World) {
        self.world = world
        links = ClientLinks(world, port: SimulatedNode.controllerPort)
    }

    /// Registers as somebody who has served all the time: nothing goes wrong any more.
    func act() {
        guard world.plan.nodes > 1,
            let controller = world.nodes.first(where: { $0.process?.isController == true }),
            let node = world.nodes.randomElement(using: &world.random),
            world.metadata.newest?.isActive(node.id) == true
        else { return }
        var request = BrokerRegistrationRequest()
        (request.brokerId, request.clusterId) = (node.id.rawValue, SimulatedNode.clusterID)
        request.incarnationId = .random(using: &world.random)
        request.logDirs = [.random(using: &world.random)]
        links.ask(
            controller.host, request, .brokerRegistration, version: 4,
            as: BrokerRegistrationResponse.self
        ) { [unowned self] answer, _ in
            guard let answer, answer.errorCode == 0 else { return }
            world.violated("a live broker keeps its ID", "\(node.id), \(answer.brokerEpoch)")
        }
    }
}
