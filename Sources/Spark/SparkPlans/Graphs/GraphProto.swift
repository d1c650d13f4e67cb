internal import SparkWire

/// The messages of the protobuf package `org.graphframes.connect.proto`, which graphframes-py sends
/// as the extension of a relation. `test_protocol.py` checks them against its descriptors.
enum GraphProto {
    static func isCall(_ message: ProtoMessage<Google.AnyMessage>) -> Bool {
        message.string(.typeURL)?.split(separator: "/").last
            == "org.graphframes.connect.proto.GraphFramesAPI"
    }

    enum GraphFramesAPI: Int, ProtoField {
        case vertices = 1, edges = 2, aggregateMessages = 3, bfs = 4, connectedComponents = 5
        case dropIsolatedVertices = 6, detectingCycles = 7, filterEdges = 8, filterVertices = 9
        case find = 10, labelPropagation = 11, pageRank = 12, parallelPersonalizedPageRank = 13
        case powerIterationClustering = 14, pregel = 15, shortestPaths = 16
        case stronglyConnectedComponents = 17, svdPlusPlus = 18, triangleCount = 19, triplets = 20
        case kcore = 21, mis = 22, rwEmbeddings = 23, aggregateNeighbors = 24
        case neighborhoodAwareCdlp = 25, allPaths = 26, hyperAnf = 27
    }
    enum ColumnOrExpression: Int, ProtoField { case col = 1, expr = 2 }
    enum StringOrLongID: Int, ProtoField { case longID = 1, stringID = 2 }
    enum AggregateMessages: Int, ProtoField {
        case aggCol = 1, sendToSrc = 2, sendToDst = 3, storageLevel = 4
    }
    enum BFS: Int, ProtoField { case fromExpr = 1, toExpr = 2, edgeFilter = 3, maxPathLength = 4 }
    enum ConnectedComponents: Int, ProtoField {
        case algorithm = 1, checkpointInterval = 2, broadcastThreshold = 3
        case useLabelsAsComponents = 4, useLocalCheckpoints = 5, maxIter = 6, storageLevel = 7
    }
    enum FilterEdges: Int, ProtoField { case condition = 1 }
    enum FilterVertices: Int, ProtoField { case condition = 2 }
    enum Find: Int, ProtoField { case pattern = 1 }
    enum LabelPropagation: Int, ProtoField {
        case algorithm = 1, maxIter = 2, useLocalCheckpoints = 3, checkpointInterval = 4
        case storageLevel = 5
    }
    enum PageRank: Int, ProtoField { case resetProbability = 1, sourceID = 2, maxIter = 3, tol = 4 }
    enum ParallelPersonalizedPageRank: Int, ProtoField {
        case resetProbability = 1, sourceIDs = 2, maxIter = 3
    }
    enum ShortestPaths: Int, ProtoField {
        case landmarks = 1, algorithm = 2, useLocalCheckpoints = 3, checkpointInterval = 4
        case storageLevel = 5, isDirected = 6
    }
    enum StronglyConnectedComponents: Int, ProtoField { case maxIter = 1 }
    enum TriangleCount: Int, ProtoField { case storageLevel = 1, algorithm = 2, lgNomEntries = 3 }
}
