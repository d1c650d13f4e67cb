internal import MillraceBase
internal import SparkPlans
internal import SparkWire
internal import Synchronization

/// The methods of `spark.connect.SparkConnectService`.
struct ConnectService: Sendable {
    let server: ServerContext

    @Sendable func handle(_ call: GRPCCall) -> GRPCStatus {
        guard call.path.hasPrefix("/spark.connect.SparkConnectService/") else {
            return GRPCStatus(.unimplemented, "this server implements only Spark Connect")
        }
        guard let bytes = call.receive() else {
            return GRPCStatus(.invalidArgument, "the call has no request message")
        }
        do {
            try respond(to: bytes[...], in: call)
            return .ok
        } catch { return server.errors.status(of: error) }
    }

    private func respond(to bytes: ArraySlice<UInt8>, in call: GRPCCall) throws(SparkError) {
        /// Runs a method that has one response, and adds the session's ids to it.
        func reply<Request: SessionRequest, Response: SessionResponse>(
            _ method: (ProtoMessage<Request>, GRPCCall) throws(SparkError)
                -> MessageWriter<Response>
        ) throws(SparkError) {
            let request = try ProtoMessage<Request>(bytes)
            var response = try method(request, call)
            response.add(.sessionID, string: request.sessionID)
            if let session = server.existingSession(request.sessionID) {
                response.add(.serverSideSessionID, string: session.serverID)
            }
            call.send(response.bytes)
        }
        switch call.method {
        case "ExecutePlan": try execute(try ProtoMessage(bytes), in: call)
        case "ReattachExecute": try reattach(try ProtoMessage(bytes), in: call)
        case "ReleaseExecute": try reply(releaseExecute)
        case "AnalyzePlan": try reply(analyze)
        case "Bind": try bind(try ProtoMessage(bytes), in: call)
        case "Config": try reply(configure)
        case "Interrupt": try reply(interrupt)
        case "AddArtifacts": try reply(addArtifacts)
        case "ArtifactStatus": try reply(artifactStatus)
        case "FetchErrorDetails": try reply(errorDetails)
        case "ReleaseSession": try reply(releaseSession)
        case "CloneSession": try reply(cloneSession)
        default:
            throw .unsupported(
                "the Spark Connect call \(call.method.prefix(100))",
                instead: "use the methods of DataFrame and StreamingQuery")
        }
    }

    // MARK: Operations

    private func execute(
        _ request: ProtoMessage<Proto.ExecutePlanRequest>, in call: GRPCCall
    ) throws(SparkError) {
        let session = try server.session(request.sessionID)
        let plan = try request.child(.plan, as: Proto.Plan.self)
        let options = try request.messages(
            .requestOptions, as: Proto.ExecutePlanRequest.RequestOption.self)
        let reattachOptions = try options.map { option throws(SparkError) in
            try option.child(.reattachOptions, as: Proto.ReattachOptions.self)
        }
        let isReattachable = reattachOptions.contains { $0.bool(.reattachable) == true }
        let operation = Operation(
            id: request.string(.operationID) ?? Uuid.random().standardText,
            tags: request.strings(.tags),
            sessionID: request.sessionID, session: session, isReattachable: isReattachable)
        try session.operations.add(operation)
        defer { if !isReattachable { session.operations.release(operation.id, through: nil) } }
        operation.start { () throws(SparkError) in
            try PlanExecution(session: session, operation: operation).run(plan)
        }
        try operation.stream(to: call, after: nil)
    }

    private func reattach(
        _ request: ProtoMessage<Proto.ReattachExecuteRequest>, in call: GRPCCall
    ) throws(SparkError) {
        let operations = try server.session(request.sessionID).operations
        try operations.find(request.string(.operationID) ?? "").stream(
            to: call, after: request.string(.lastResponseID))
    }

    private func releaseExecute(
        _ request: ProtoMessage<Proto.ReleaseExecuteRequest>, _: GRPCCall
    ) throws(SparkError) -> MessageWriter<Proto.ReleaseExecuteResponse> {
        let id = request.string(.operationID) ?? ""
        if let session = server.existingSession(request.sessionID) {
            let until = try request.message(
                .releaseUntil, as: Proto.ReleaseExecuteRequest.ReleaseUntil.self)
            session.operations.release(id, through: until?.string(.responseID))
        }
        return MessageWriter { $0.add(.operationID, string: id) }
    }

    private func interrupt(
        _ request: ProtoMessage<Proto.InterruptRequest>, _: GRPCCall
    ) throws(SparkError) -> MessageWriter<Proto.InterruptResponse> {
        let session = try server.session(request.sessionID)
        let ids = session.streams.interrupt(request) + session.operations.interrupt(request)
        return MessageWriter { for id in ids { $0.add(.interruptedIDs, string: id) } }
    }

    private func analyze(
        _ request: ProtoMessage<Proto.AnalyzePlanRequest>, _ call: GRPCCall
    ) throws(SparkError) -> MessageWriter<Proto.AnalyzePlanResponse> {
        let session = try server.session(request.sessionID)
        return try RequestScope(sessionID: request.sessionID) { call.isCancelled }.run {
            () throws(SparkError) in try PlanAnalysis(session: session).response(to: request)
        }
    }

    /// Millrace's own call, for programs that were written for classic PySpark.
    private func bind(_ request: ProtoMessage<BindRequest>, in call: GRPCCall) throws(SparkError) {
        let id = request.string(.sessionID) ?? ""
        let session = try server.session(id)
        let scope = RequestScope(sessionID: id, functionID: request.string(.functionID)) {
            call.isCancelled
        }
        let response = try scope.run {
            () throws(SparkError) in try session.bind(request)
        }
        call.send(response.bytes)
    }

    private func errorDetails(
        _ request: ProtoMessage<Proto.FetchErrorDetailsRequest>, _: GRPCCall
    ) -> MessageWriter<Proto.FetchErrorDetailsResponse> {
        server.errors.details(of: request.string(.errorID) ?? "")
    }

    // MARK: Sessions

    private func configure(
        _ request: ProtoMessage<Proto.ConfigRequest>, _: GRPCCall
    ) throws(SparkError) -> MessageWriter<Proto.ConfigResponse> {
        let data = try server.session(request.sessionID).data
        return try RequestScope(sessionID: request.sessionID) { false }.run {
            () throws(SparkError) in
            try data.configure { config throws(SparkError) in
                try config.respond(to: try request.child(.operation))
            }
        }
    }

    private func addArtifacts(
        _ request: ProtoMessage<Proto.AddArtifactsRequest>, _ call: GRPCCall
    ) throws(SparkError) -> MessageWriter<Proto.AddArtifactsResponse> {
        try server.session(request.sessionID).data.artifacts.add(request, followedBy: call.receive)
    }

    private func artifactStatus(
        _ request: ProtoMessage<Proto.ArtifactStatusesRequest>, _: GRPCCall
    ) throws(SparkError) -> MessageWriter<Proto.ArtifactStatusesResponse> {
        try server.session(request.sessionID).data.artifacts.statuses(of: request.strings(.names))
    }

    private func releaseSession(
        _ request: ProtoMessage<Proto.ReleaseSessionRequest>, _: GRPCCall
    ) -> MessageWriter<Proto.ReleaseSessionResponse> {
        server.release(request.sessionID, allowsReconnect: request.bool(.allowReconnect) == true)
        return MessageWriter()
    }

    private func cloneSession(
        _ request: ProtoMessage<Proto.CloneSessionRequest>, _: GRPCCall
    ) throws(SparkError) -> MessageWriter<Proto.CloneSessionResponse> {
        let source = try server.session(request.sessionID)
        let id = request.string(.newSessionID) ?? Uuid.random().standardText
        guard server.existingSession(id) == nil else {
            throw SparkError(
                .illegalArgument,
                "[INVALID_CLONE_SESSION_REQUEST.TARGET_SESSION_ID_ALREADY_EXISTS] session \(id) "
                    + "already exists; omit the new session's id")
        }
        let clone = try server.session(id)
        try clone.copy(from: source, runID: Session.parts(ofID: request.sessionID).runID)
        return MessageWriter {
            $0.add(.newSessionID, string: clone.id)
            $0.add(.newServerSideSessionID, string: clone.serverID)
        }
    }
}

extension ProtoMessage where Field: SessionRequest {
    fileprivate var sessionID: String { string(.sessionID) ?? "" }
}
