internal import SQLLanguage
internal import SparkWire

/// A call of a `GraphFrame` method during its analysis.
struct GraphCall {
    typealias Argument = ProtoMessage<GraphProto.ColumnOrExpression>

    let analysis: Analysis
    let planID: Int64?
    /// All their columns are visible.
    let vertices: Frame
    let edges: Frame
    /// The indices of the columns `id`, `src` and `dst`.
    let id: Int
    let source: Int
    let target: Int

    fileprivate init(
        _ call: ProtoMessage<GraphProto.GraphFramesAPI>, planID: Int64?, in analysis: Analysis
    ) throws {
        func input(_ field: GraphProto.GraphFramesAPI) throws -> Frame {
            let frame = try analysis.frame(try call.child(field, as: Proto.Plan.self).child(.root))
            guard !frame.relation.isStreaming else {
                throw SparkError.unsupported(
                    "a GraphFrame whose \(field) are a streaming DataFrame",
                    instead: "create the GraphFrame in foreachBatch, or use a graph function such "
                        + "as PAGE_RANK in spark.sql")
            }
            return try analysis.copy(frame.visible, of: frame)
        }
        func column(_ name: String, in frame: Frame) throws -> Int {
            guard let match = try frame.find([Identifier(name)], analysis.settings) else {
                throw analysis.missingColumn([Identifier(name)], in: frame)
            }
            return match.column
        }
        self.analysis = analysis
        self.planID = planID
        let vertices = try input(.vertices)
        let edges = try input(.edges)
        id = try column("id", in: vertices)
        self.vertices = vertices
        self.edges = edges
        source = try column("src", in: edges)
        target = try column("dst", in: edges)
    }

    /// The `Expression` of a column or of SQL text.
    private func message(_ argument: Argument) -> [UInt8] {
        if let bytes = argument.bytes(.col) { return Array(bytes) }
        return MessageWriter<Proto.Expression> {
            $0.add(.expressionString, as: Proto.Expression.ExpressionString.self) {
                $0.add(.expression, string: argument.string(.expr) ?? "")
            }
        }.bytes
    }

    func expression(_ argument: Argument, over input: Frame) throws -> ExpressionSyntax {
        try analysis.translator(input).expression(try ProtoMessage(message(argument)[...]))
    }

    func filter(_ input: Frame, by condition: Argument) throws -> Frame {
        let step = MessageWriter<Proto.Filter> { $0.add(.condition, bytes: message(condition)) }
        return try analysis.filter(try ProtoMessage(step.bytes[...]), input)
    }

    fileprivate func connectedVertices() throws -> Frame {
        let ends = ExpressionSyntax.call("array", [source, target].map { edges.reference($0) })
        let ids = try analysis.select([.call("explode", [ends])], over: edges)
        return try analysis.join(.semi, vertices, ids, on: [(id, 0)])
    }
}

// The relations of graphframes-py.
extension Analysis {
    func graphCall(_ message: ProtoMessage<Google.AnyMessage>, planID: Int64?) throws -> Frame {
        let call = try message.child(.value, as: GraphProto.GraphFramesAPI.self)
        let graph = try GraphCall(call, planID: planID, in: self)
        let method = call.presentFields.last { $0 != .vertices && $0 != .edges }
        switch method {
        case .triplets: return try graph.triplets()
        case .find:
            let pattern = try call.child(.find, as: GraphProto.Find.self).string(.pattern)
            return try graph.matches(of: try Motif(pattern ?? ""))
        case .bfs: return try graph.search(try call.child(.bfs))
        case .aggregateMessages: return try graph.aggregate(try call.child(.aggregateMessages))
        case .filterVertices:
            let body = try call.child(.filterVertices, as: GraphProto.FilterVertices.self)
            return try graph.filter(graph.vertices, by: try body.child(.condition))
        case .filterEdges:
            let body = try call.child(.filterEdges, as: GraphProto.FilterEdges.self)
            return try graph.filter(graph.edges, by: try body.child(.condition))
        case .dropIsolatedVertices: return try graph.connectedVertices()
        case .pageRank: return try graph.ranks(try call.child(.pageRank))
        case .parallelPersonalizedPageRank:
            return try graph.personalizedRanks(try call.child(.parallelPersonalizedPageRank))
        case .connectedComponents: return try graph.components(try call.child(.connectedComponents))
        case .stronglyConnectedComponents:
            return try graph.strongComponents(try call.child(.stronglyConnectedComponents))
        case .triangleCount: return try graph.triangles(try call.child(.triangleCount))
        case .labelPropagation: return try graph.labels(try call.child(.labelPropagation))
        case .shortestPaths: return try graph.distances(try call.child(.shortestPaths))
        default: throw Self.refusal(of: method)
        }
    }

    private static func refusal(of method: GraphProto.GraphFramesAPI?) -> SparkError {
        let loop = "call aggregateMessages in a loop, with localCheckpoint()"
        let library = "use networkx on edges.toPandas()"
        let (name, advice): (String, String) =
            switch method {
            case .pregel: ("pregel", loop)
            case .aggregateNeighbors: ("aggregate_neighbors", loop)
            case .detectingCycles: ("detectingCycles", "use stronglyConnectedComponents or find")
            case .allPaths: ("all_paths", "use bfs, or find with a motif for each length")
            case .powerIterationClustering: ("powerIterationClustering", "use labelPropagation")
            case .neighborhoodAwareCdlp: ("neighborhood_aware_cdlp", "use labelPropagation")
            case .hyperAnf: ("hyper_anf", "use shortestPaths or find")
            case .kcore: ("k_core", library)
            case .mis: ("maximal_independent_set", library)
            case .svdPlusPlus: ("svdPlusPlus", "use a Python library on edges.toPandas()")
            case .rwEmbeddings: ("RandomWalkEmbeddings", "use a Python library on edges.toPandas()")
            default: ("this method", "use graphframes-py 0.12")
            }
        return .unsupported("\(name) of GraphFrames", instead: advice)
    }
}
