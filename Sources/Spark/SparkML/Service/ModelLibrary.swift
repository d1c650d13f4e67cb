internal import SQLEngine
internal import SQLValues
package import SparkPlans
internal import SparkRuntime
package import SparkWire
internal import Synchronization

/// The models of one session, and its part of the analysis of plans.
package final class ModelLibrary: LearningLibrary {
    private struct Owner { weak var session: (any LearningSession)? }

    /// As in classic PySpark, a model also works in the program's other sessions.
    private static let models = Mutex<[String: (model: FittedModel, owner: ObjectIdentifier)]>([:])
    /// An executor receives a model again with each batch query that applies it.
    private static let decodedMax = 16

    private let owner = Mutex(Owner())
    private let decoded = Mutex<[FittedModel]>([])

    package init() {}

    /// The library of an executor has no session.
    package func attach(to session: any LearningSession) { owner.withLock { $0.session = session } }

    func session() throws(SparkError) -> any LearningSession {
        guard let session = owner.withLock(\.session) else {
            throw SparkError(.runtime, "the session was stopped; create a new one")
        }
        return session
    }

    // MARK: Models

    /// - Returns: its id.
    func add(_ model: FittedModel) -> String {
        Self.models.withLock { $0[model.id] = (model, ObjectIdentifier(self)) }
        return model.id
    }

    func fitted(_ id: String?) throws(SparkError) -> FittedModel {
        guard let model = Self.models.withLock({ $0[id ?? ""]?.model }) else {
            throw SparkError(
                .analysis,
                "[CONNECT_ML.CACHE_INVALID] the model belongs to a stopped session; fit or load it "
                    + "again in the current one")
        }
        return model
    }

    var ids: [String] {
        Self.models.withLock { $0.filter { $1.owner == ObjectIdentifier(self) }.keys.sorted() }
    }

    func remove(_ ids: [String]) { Self.models.withLock { for id in ids { $0[id] = nil } } }

    package func removeAll() { remove(ids) }

    // MARK: LearningLibrary

    package func model(id: String) throws(SparkError) -> any PlanModel { try fitted(id) }

    package func model(decoding bytes: ArraySlice<UInt8>) throws(SparkError) -> any PlanModel {
        let id = FittedModel.id(in: bytes)
        if let known = decoded.withLock({ $0.first { $0.id == id } }) { return known }
        let model = try reportingDataErrors { try FittedModel(decoding: bytes) }
        decoded.withLock { $0 = $0.suffix(Self.decodedMax - 1) + [model] }
        return model
    }

    package func transform(
        _ input: PlanTable, by request: ProtoMessage<Proto.MlRelation.Transform>,
        model: (any PlanModel)?
    ) throws -> PlanTable {
        try reportingDataErrors {
            let fitted = model as? FittedModel
            let params =
                try fitted?.params.replaced(by: try request.child(.params))
                ?? Params(try request.child(.transformer), try request.child(.params))
            return try Stage(params, over: input).transformed(by: fitted?.model)
        }
    }

    package func rows(of attribute: ProtoMessage<Proto.Fetch>) throws -> DataFrame {
        try reportingDataErrors {
            let call = try AttributeCall(attribute)
            let session = try session()
            let (schema, rows) = try table(for: call)
            return session.frame(storing: rows, schema: schema)
        }
    }

    private func table(for call: AttributeCall) throws -> ([SparkField], StoredRows) {
        guard call.objectID != AttributeCall.helperID else { throw call.unknownHelper }
        let fitted = try fitted(call.objectID)
        if let name = call.summary {
            return try fitted.summary(named: name).table(call.name, in: try session())
        }
        guard let table = fitted.model.table(named: call.name) else {
            throw call.unknown(in: fitted)
        }
        return (table.fields, try table.stored())
    }

    package func libsvm(_ lines: PlanTable, options: [String: String]) throws -> PlanTable {
        try reportingDataErrors { try lines.parsingLIBSVM(options: options) }
    }
}

/// Runs code that can also throw the `DataError` of a kernel.
func reportingDataErrors<Result>(_ body: () throws -> Result) throws(SparkError) -> Result {
    try reportingErrors {
        do { return try body() } catch let error as DataError {
            throw SparkError(.illegalArgument, error.description)
        }
    }
}
