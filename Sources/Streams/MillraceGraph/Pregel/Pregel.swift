internal import MillraceStreams

/// What a vertex program knows about a vertex.
public struct VertexContext<Property> {
    /// The vertex's ID.
    public let id: Int64
    /// Its property from the vertex stream, or nil if it is only an endpoint of edges.
    public let property: Property?
    /// The number of edges that start at it.
    public let outDegree: Int
    /// The number of edges that end at it.
    public let inDegree: Int
    /// The number of vertices in the snapshot.
    public let totalVertices: Int
    /// The number of steps in which messages have been delivered, including the current one.
    public let step: Int
}

/// The other end of an edge along which a vertex can send a message.
public struct Neighbor: Hashable, Sendable {
    /// The ID of the vertex that receives the message.
    public let id: Int64
    /// The weight of the edge.
    public let weight: Double
}

extension Graph {
    /// Runs a vertex program on each snapshot until no vertex sends a message.
    ///
    /// The functions must be deterministic. Values and messages other than `Double`, `Int64` and
    /// `Int` are encoded as JSON.
    ///
    /// JSON has no infinity, so use nil for a missing value. Each snapshot starts again from
    /// `initial`. Unlike in GraphX, the sender cannot read the receiver's value.
    /// - Parameters:
    ///   - direction: The edges of a vertex along which it sends.
    ///   - maxSteps: The most steps. If messages remain, the run is reported as not converged.
    ///   - name: The name of the state.
    ///   - initial: Returns the first value of a vertex. Vertices with a value send in step 1.
    ///   - send: Returns the message along one edge, or nil for none.
    ///   - combine: Merges two messages for a vertex. It must be commutative and associative.
    ///   - update: Returns the new value of a vertex that has received a message. The vertex then
    ///     sends in the next step. With nil, it keeps its value and does not send.
    /// - Returns: The final value of each vertex that has one.
    public func pregel<Value: Codable & Sendable, Message: Codable & Sendable>(
        along direction: EdgeDirection = .outgoing, maxSteps: Int = 100, name: String? = nil,
        initial: @escaping @Sendable (VertexContext<Property>) -> Value?,
        send: @escaping @Sendable (VertexContext<Property>, Value, Neighbor) -> Message?,
        combine: @escaping @Sendable (Message, Message) -> Message,
        update: @escaping @Sendable (VertexContext<Property>, Value?, Message) -> Value?
    ) -> GraphResult<Value> {
        if maxSteps < 1 { job.refuse("pregel: maxSteps: must be at least 1, but is \(maxSteps)") }
        return run("pregel", name: name) { snapshot in
            try VertexProgram<Property, Value, Message>(
                MessageRouter(snapshot, direction: direction, combine: combine),
                maxSteps: maxSteps, initial: initial, send: send, update: update)
        }
    }

    /// Sends one message along each edge and combines the messages for each vertex.
    /// - Parameters:
    ///   - direction: The edges of a vertex along which it sends.
    ///   - name: The name of the state.
    ///   - send: Returns the message along one edge, or nil for none.
    ///   - combine: Merges two messages for a vertex. It must be commutative and associative.
    /// - Returns: The combined message of each vertex that has received one.
    public func aggregateMessages<Message: Codable & Sendable>(
        along direction: EdgeDirection = .outgoing, name: String? = nil,
        send: @escaping @Sendable (VertexContext<Property>, Neighbor) -> Message?,
        combine: @escaping @Sendable (Message, Message) -> Message
    ) -> GraphResult<Message> {
        run("aggregateMessages", name: name) { snapshot in
            try MessageAggregation<Property, Message>(
                MessageRouter(snapshot, direction: direction, combine: combine), send: send)
        }
    }

    private func run<Value: Codable & Sendable>(
        _ kind: String, name: String?,
        _ make: @escaping @Sendable (GraphSnapshot) throws -> any GraphAlgorithm
    ) -> GraphResult<Value> {
        run(
            kind, details: "", name: name, limitParameter: "maxSteps",
            decoder: {
                let codec = ValueCodec<Value>()
                return { try codec.decode($0) }
            }, make)
    }
}
