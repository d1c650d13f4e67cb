internal import SQLLanguage
internal import SparkConnectors
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// The AnalyzePlan call.
struct PlanAnalysis {
    /// The version of Spark whose behavior Millrace follows.
    private static let version = "4.3.0"
    /// The StorageLevel MEMORY_AND_DISK_DESER.
    static let defaultLevel = MessageWriter<Proto.StorageLevel> {
        $0.add(.useDisk, bool: true)
        $0.add(.useMemory, bool: true)
        $0.add(.deserialized, bool: true)
        $0.add(.replication, int: 1)
    }
    /// The StorageLevel NONE.
    private static let noLevel = MessageWriter<Proto.StorageLevel> { $0.add(.replication, int: 1) }

    private typealias Request = Proto.AnalyzePlanRequest
    private typealias Response = Proto.AnalyzePlanResponse

    let session: Session

    func response(
        to request: ProtoMessage<Proto.AnalyzePlanRequest>
    ) throws(SparkError) -> MessageWriter<Proto.AnalyzePlanResponse> {
        let header: [Request] = [
            .sessionID, .clientObservedServerSideSessionID, .userContext, .clientType,
        ]
        let field = request.presentFields.last { !header.contains($0) }
        var response = MessageWriter<Response>()
        switch field {
        case .schema:
            let body = try request.child(.schema, as: Request.Schema.self)
            let type = try frame(try body.child(.plan)).dataType
            response.add(.schema, as: Response.Schema.self) { $0.add(.schema, bytes: type) }
        case .explain:
            let body = try request.child(.explain, as: Request.Explain.self)
            let text = try explanation(of: try frame(try body.child(.plan)))
            response.add(.explain, as: Response.Explain.self) {
                $0.add(.explainString, string: text)
            }
        case .treeString:
            let body = try request.child(.treeString, as: Request.TreeString.self)
            let schema = try frame(try body.child(.plan)).schema
            let tree = SchemaText.tree(schema, depth: Int(body.int(.level) ?? 0))
            response.add(.treeString, as: Response.TreeString.self) {
                $0.add(.treeString, string: tree)
            }
        case .isLocal:
            let body = try request.child(.isLocal, as: Request.IsLocal.self)
            let root = try body.child(.plan, as: Proto.Plan.self).child(
                .root, as: Proto.Relation.self)
            _ = try session.frame(of: root)
            response.add(.isLocal, as: Response.IsLocal.self) {
                $0.add(.isLocal, bool: root.has(.localRelation))
            }
        case .isStreaming:
            let body = try request.child(.isStreaming, as: Request.IsStreaming.self)
            let isStreaming = try frame(try body.child(.plan)).isStreaming
            response.add(.isStreaming, as: Response.IsStreaming.self) {
                $0.add(.isStreaming, bool: isStreaming)
            }
        case .inputFiles:
            response.add(.inputFiles, bytes: try inputFiles(try request.child(.inputFiles)).bytes)
        case .sparkVersion:
            response.add(.sparkVersion, as: Response.SparkVersion.self) {
                $0.add(.version, string: Self.version)
            }
        case .ddlParse:
            let body = try request.child(.ddlParse, as: Request.DDLParse.self)
            let parsed = try type(body.string(.ddlString)).dataType
            response.add(.ddlParse, as: Response.DDLParse.self) { $0.add(.parsed, bytes: parsed) }
        case .jsonToDDL:
            let body = try request.child(.jsonToDDL, as: Request.JsonToDDL.self)
            let ddl = SchemaText.ddl(try type(body.string(.jsonString)).fields)
            response.add(.jsonToDDL, as: Response.JsonToDDL.self) {
                $0.add(.ddlString, string: ddl)
            }
        default: return try cacheResponse(to: field, of: request)
        }
        return response
    }

    /// Responds to the requests that compare or persist DataFrames.
    private func cacheResponse(
        to field: Request?, of request: ProtoMessage<Request>
    ) throws(SparkError) -> MessageWriter<Response> {
        var response = MessageWriter<Response>()
        var prints = Fingerprints()
        switch field {
        case .sameSemantics:
            let body = try request.child(.sameSemantics, as: Request.SameSemantics.self)
            let first = try frame(try body.child(.targetPlan)).relation
            let second = try frame(try body.child(.otherPlan)).relation
            let isSame = prints.value(of: first) == prints.value(of: second)
            response.add(.sameSemantics, as: Response.SameSemantics.self) {
                $0.add(.result, bool: isSame)
            }
        case .semanticHash:
            let body = try request.child(.semanticHash, as: Request.SemanticHash.self)
            let hash = prints.value(of: try frame(try body.child(.plan)).relation)
            response.add(.semanticHash, as: Response.SemanticHash.self) {
                $0.add(.result, int: Int32(truncatingIfNeeded: hash))
            }
        case .persist:
            let body = try request.child(.persist, as: Request.Persist.self)
            let frame = try session.frame(of: try body.child(.relation))
            try session.persist(frame, level: body.bytes(.storageLevel))
            response.add(.persist, bytes: [])
        case .unpersist:
            let body = try request.child(.unpersist, as: Request.Unpersist.self)
            session.data.persisted.remove(try session.frame(of: try body.child(.relation)).relation)
            response.add(.unpersist, bytes: [])
        case .getStorageLevel:
            let body = try request.child(.getStorageLevel, as: Request.GetStorageLevel.self)
            let frame = try session.frame(of: try body.child(.relation))
            let level = session.data.persisted.level(of: frame.relation) ?? Self.noLevel.bytes
            response.add(.getStorageLevel, as: Response.GetStorageLevel.self) {
                $0.add(.storageLevel, bytes: level)
            }
        default: throw .unsupported("this AnalyzePlan request", instead: "use pyspark-client 4.3")
        }
        return response
    }

    private func inputFiles(
        _ request: ProtoMessage<Request.InputFiles>
    ) throws(SparkError) -> MessageWriter<Response.InputFiles> {
        let files = try FileTable.inputFiles(
            of: try frame(try request.child(.plan)).relation, settings: session.querySettings,
            in: session.server.queries)
        return MessageWriter { for url in files { $0.add(.files, string: url) } }
    }

    private func frame(_ plan: ProtoMessage<Proto.Plan>) throws(SparkError) -> DataFrame {
        try session.frame(of: try plan.child(.root))
    }

    private func type(_ text: String?) throws(SparkError) -> SparkField {
        do { return try Parser.sparkType(text ?? "") } catch { throw SparkError(error) }
    }

    /// Millrace's plan. That of a stream is not optimized, because the output mode is not known.
    func explanation(of frame: DataFrame) throws(SparkError) -> String {
        var settings = session.querySettings
        settings.isBounded = !frame.isStreaming
        let outputs = [QueryPlan.Output(frame.relation, into: nil)]
        guard !frame.isStreaming else {
            let plan = QueryPlan(outputs, settings: settings)
            return "== Logical Plan ==\n\(plan.explanationWithSources())\n"
        }

        let context = ScanContext(
            settings: settings, environment: session.server.queries,
            isCancelled: RequestScope.cancellation)
        return "== Physical Plan ==\n\(try StoreScans.explanation(of: frame.relation, context))\n"
    }
}

extension Session {
    /// - Parameter level: an encoded StorageLevel, which is only reported.
    func persist(_ frame: DataFrame, level: ArraySlice<UInt8>?) throws(SparkError) {
        guard !frame.isStreaming else { throw SessionData.streamingAction }
        data.persisted.add(
            frame, keyed: try planner.withPartitionKeys(frame.extended ?? frame.relation),
            level: level.map(Array.init) ?? PlanAnalysis.defaultLevel.bytes)
    }
}
