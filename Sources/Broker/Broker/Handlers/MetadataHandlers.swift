internal import BrokerProtocol
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

/// Metadata requests. They wait for the controller's word while a leader may be dead whose
/// connection has just ended: a client that is told of the old leader again may ask only after a
/// second (librdkafka), and one that is told of none backs off.
final class MetadataRequests {
    private var waiting: [(request: MetadataRequest, context: RequestContext)] = []
    private var timer: TimerID?

    func ask(_ request: MetadataRequest, _ context: RequestContext, _ shard: Shard) {
        guard let end = shard.fetchers.doubtEnds(after: shard.now.instant) else {
            return answer(request, context, shard)
        }
        timer = timer ?? shard.upkeep.timers.schedule(.metadata, at: end)
        waiting.append((request, context))
    }

    /// The metadata has changed: answers what waits if nothing is in doubt any more.
    func settle(_ shard: Shard) {
        guard let timer, shard.fetchers.doubtEnds(after: shard.now.instant) == nil else { return }
        shard.upkeep.timers.cancel(timer)
        expire(shard)
    }

    /// Nothing waits longer.
    func expire(_ shard: Shard) {
        for asked in waiting { answer(asked.request, asked.context, shard) }
        (waiting, timer) = ([], nil)
    }

    private func answer(_ request: MetadataRequest, _ context: RequestContext, _ shard: Shard) {
        let (token, listener) = (context.token, context.connection.listener)
        guard let view = shard.view else { return shard.reply(token, MetadataResponse()) }
        let answer = MetadataAnswer(
            request, version: token.version, cluster: view.seen(through: listener),
            permissions: shard.permissions(context),
            createsTopics: shard.identity.settings.createsTopics,
            lately: shard.lostBrokers.named(at: shard.now.instant))
        shard.note(token, answer.response.topics.lazy.map(\.errorCode))
        let created = shard.quotas.mutations.admit(automatic: answer.created, token, shard)
        if !created.isEmpty { shard.control(.createTopics(names: created, caller: context.caller)) }
        shard.reply(token, answer.response)
    }
}
