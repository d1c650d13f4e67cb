extension QueryPlan {
    /// The stream of each watermark state. Streams are numbered in the order of their first state.
    package var watermarkStreams: [Int] {
        var numbers: [Int: Int] = [:]
        return PlanGraph(outputs.map(\.relation)).relations.compactMap { relation in
            guard case .spark(.watermark(_, _, let stream)) = relation.kind else { return nil }

            let number = numbers[stream] ?? numbers.count
            numbers[stream] = number
            return number
        }
    }
}
