internal import MillraceBase
internal import MillraceProtocol

/// Gives producers their ids, from this shard's block; requests wait for the next one.
final class ProducerIDs {
    private var block: Range<Int64> = 0..<0
    /// Who waits for an id; nil tells that there is none to be had now.
    private var waiting: [(Shard, Int64?) -> Void] = []
    private var isAsking = false

    func handle(_ request: InitProducerIdRequest, _ context: RequestContext, _ shard: Shard) {
        guard request.transactionalId != "" else {
            return refuse(context.token, .invalidRequest, shard)
        }
        // An idempotent producer that asks again names id and epoch, or neither (KIP-360).
        guard (request.producerId == -1) == (request.producerEpoch == -1) else {
            return refuse(context.token, .invalidRequest, shard)
        }
        if let id = request.transactionalId {
            return shard.transactions.initialize(request, as: id, context, shard)
        }
        next(shard) { [self] shard, id in
            guard let id else {
                return refuse(context.token, .coordinatorLoadInProgress, shard)
            }
            var response = InitProducerIdResponse()
            (response.producerId, response.producerEpoch) = (id, 0)
            shard.reply(context.token, response)
        }
    }

    /// Gives the next id, once there is one.
    func next(_ shard: Shard, _ told: @escaping (Shard, Int64?) -> Void) {
        waiting.append(told)
        give(shard)
    }

    private func refuse(_ token: ReplyToken, _ code: ErrorCode, _ shard: Shard) {
        var response = InitProducerIdResponse()
        response.errorCode = code.rawValue
        response.producerId = -1
        response.producerEpoch = -1
        shard.metrics.failed(api: ApiKey.initProducerId.rawValue, errorCode: code.rawValue)
        shard.reply(token, response)
    }

    private func give(_ shard: Shard) {
        while let told = waiting.first, !block.isEmpty {
            waiting.removeFirst()
            let id = block.lowerBound
            block = (id + 1)..<block.upperBound
            told(shard, id)
        }
        guard !waiting.isEmpty, !isAsking else { return }
        isAsking = true
        shard.control(.allocateProducerIDs(shard: shard.identity.index))
    }

    /// The control loop gives a block; an empty one if it has none now.
    func received(_ block: Range<Int64>, _ shard: Shard) {
        isAsking = false
        guard !block.isEmpty else {
            let refused = waiting
            waiting = []
            for told in refused { told(shard, nil) }
            return
        }
        self.block = block
        give(shard)
    }
}
