internal import SQLValues
internal import SparkKernels
package import SparkPlans
package import SparkWire

/// A `Fetch` message: a method of a model, of one of its summaries or of the client's helper.
struct AttributeCall {
    static let helperID = "______ML_CONNECT_HELPER______"

    let objectID: String
    let summary: String?
    let name: String
    let arguments: [Value]
    /// The model's parameters, which `classic/model_params.py` adds as a last argument.
    let params: [String: Value]?
    /// The argument that is a DataFrame.
    let dataset: ProtoMessage<Proto.Relation>?

    init(_ fetch: ProtoMessage<Proto.Fetch>) throws {
        let methods = try fetch.messages(.methods, as: Proto.Fetch.Method.self)
        let all = try methods.last?.messages(.args, as: Proto.Fetch.Method.Args.self) ?? []
        objectID = try fetch.child(.objRef, as: Proto.ObjectRef.self).string(.id) ?? ""
        summary = methods.dropLast().first?.string(.method)
        name = methods.last?.string(.method) ?? ""
        let values = try all.compactMap { try $0.message(.param) }.map(Value.init)
        params = values.last?.text.flatMap { Value(json: $0) }?["millrace.params"]?.members
        arguments = values.dropLast(params == nil ? 0 : 1)
        dataset = try all.first?.message(.input)
    }

    /// The first argument of a method such as `predict`.
    func vector() throws -> Features {
        if case .user(let value, .vector) = arguments.first { return try Features(value) }
        guard let values = arguments.first?.elements(\.real) else {
            throw SparkError(.illegalArgument, "\(name) requires a vector of pyspark.ml.linalg")
        }
        return Features(values)
    }

    func unknown(in model: FittedModel) -> SparkError {
        .unsupported("\(model.params.kind.name).\(name)", instead: "use its public attributes")
    }

    /// The helper also runs the classes that are not stages, such as `Correlation`.
    var unknownHelper: SparkError {
        let classes = [
            "chiSquareTest": "ChiSquareTest", "correlation": "Correlation",
            "kolmogorovSmirnovTest": "KolmogorovSmirnovTest",
            "powerIterationClusteringAssignClusters": "PowerIterationClustering",
        ]
        return StageClass.unsupported(classes[name] ?? name)
    }
}

// The `MlCommand` messages.
extension ModelLibrary {
    private typealias Command = Proto.MlCommand
    private typealias Result = MessageWriter<Proto.MlCommandResult>

    /// - Returns: an `MlCommandResult`.
    package func execute(_ command: ProtoMessage<Proto.MlCommand>) throws(SparkError) -> [UInt8] {
        try reportingDataErrors { try result(of: try command.choice(), in: try session()).bytes }
    }

    private func result(of choice: ProtoChoice<Command>, in session: any LearningSession) throws
        -> Result
    {
        switch choice.field {
        case .fit: return try fit(choice.body(), in: session)
        case .fetch: return try fetch(try AttributeCall(choice.body()), in: session)
        case .read: return try read(choice.body(), in: session)
        case .write:
            try write(choice.body(), in: session)
            return Result()
        case .evaluate:
            let body = choice.body(as: Command.Evaluate.self)
            let params = try Params(try body.child(.evaluator), try body.child(.params))
            guard case .evaluator(let evaluate) = params.kind.role else {
                throw params.error("it is not an evaluator")
            }
            let stage = Stage(params, over: try session.table(of: try body.child(.dataset)))
            return Self.result(.real(try evaluate(stage, session)))
        case .delete:
            let body = choice.body(as: Command.Delete.self)
            let ids = try body.messages(.objRefs, as: Proto.ObjectRef.self).compactMap {
                $0.string(.id)
            }
            if body.bool(.evictOnly) != true { remove(ids) }
            return Self.result(id: ids.joined(separator: ","))
        case .getCacheInfo: return Self.result(.texts(ids))
        case .getModelSize:
            let reference = try choice.body(as: Command.GetModelSize.self).child(
                .modelRef, as: Proto.ObjectRef.self)
            return Self.result(.integer(try fitted(reference.string(.id)).encoded.count))
        case .cleanCache:
            removeAll()
            // The client sends this at exit and ignores errors. After a successful response it
            // would leave the call open, and could hang closing its channel.
            throw SparkError(.runtime, "the models of the session are deleted")
        default:
            throw SparkError.unsupported(
                "this command of pyspark.ml", instead: "use pyspark-client 4.3")
        }
    }

    private static func result(_ value: Value) -> Result {
        Result { $0.add(.param, bytes: value.literal) }
    }

    private static func result(id: String?, params: Params? = nil, warning: String? = nil) -> Result
    {
        Result { result in
            result.add(.operatorInfo, as: Proto.MlCommandResult.MlOperatorInfo.self) { info in
                if let id {
                    info.add(.objRef, as: Proto.ObjectRef.self) { $0.add(.id, string: id) }
                }
                if let warning { info.add(.warningMessage, string: warning) }
                guard let params else { return }
                info.add(.uid, string: params.uid)
                info.add(.params, bytes: params.message)
            }
        }
    }

    private func fit(_ body: ProtoMessage<Command.Fit>, in session: any LearningSession) throws
        -> Result
    {
        let params = try Params(try body.child(.estimator), try body.child(.params))
        guard case .estimator(let type, let modelName) = params.kind.role else {
            throw params.error("it is not an estimator")
        }
        let input = try session.table(of: try body.child(.dataset))
        let model = try type.init(fitting: Stage(params, over: input), in: session)
        let fitted = FittedModel(
            model, Params(try .named(modelName), uid: params.uid, given: params.given))
        let stage = Stage(fitted.params, over: input)
        if try fitted.addSummary(over: stage, isTraining: true, in: session) == nil {
            // Spark also refuses a fit whose output columns exist.
            _ = try stage.transformed(by: model)
        }
        return Self.result(id: add(fitted), warning: model.warning)
    }

    private func read(_ body: ProtoMessage<Command.Read>, in session: any LearningSession) throws
        -> Result
    {
        let kind = try StageClass.named(
            try body.child(.operator, as: Proto.MlOperator.self).string(.name) ?? "")
        let (params, model) = try ModelFiles(path: body.string(.path) ?? "", session: session).load(
            kind)
        return Self.result(id: model.map { add(FittedModel($0, params)) }, params: params)
    }

    private func write(_ body: ProtoMessage<Command.Write>, in session: any LearningSession) throws
    {
        let model = try body.message(.objRef, as: Proto.ObjectRef.self).map {
            try fitted($0.string(.id))
        }
        let params =
            try model?.params.replaced(by: try body.child(.params))
            ?? Params(try body.child(.operator), try body.child(.params))
        try ModelFiles(path: body.string(.path) ?? "", session: session)
            .save(params, model?.model, overwrites: body.bool(.shouldOverwrite) == true)
    }

    private func fetch(_ call: AttributeCall, in session: any LearningSession) throws -> Result {
        guard call.objectID != AttributeCall.helperID else {
            return Self.result(try help(call, in: session))
        }
        let fitted = try fitted(call.objectID)
        let model = fitted.model
        let params =
            call.params.map { Params(fitted.params.kind, uid: fitted.params.uid, given: $0) }
            ?? fitted.params
        if let name = call.summary {
            return Self.result(try fitted.summary(named: name).attribute(call, in: session))
        }
        if call.name == "applyThresholds" {
            try fitted.summary(named: "summary").applyThresholds(of: params, in: session)
            return Self.result(.null)
        }
        let stage = try call.dataset.map { Stage(params, over: try session.table(of: $0)) }
        if call.name == "evaluate", let stage,
            let name = try fitted.addSummary(over: stage, isTraining: false, in: session)
        {
            return Result { $0.add(.summary, string: "\(fitted.id).\(name)") }
        }
        if let ensemble = model as? TreeModel {
            if call.name == "trees" {
                return Self.result(id: ensemble.members(params).map(add).joined(separator: ","))
            }
            if call.name == "evaluateEachIteration", let stage {
                return Self.result(
                    .reals(try ensemble.losses(on: stage, loss: call.arguments.first, in: session)))
            }
        }
        if call.name == "toString" { return Self.result(.text(model.description(params))) }
        guard
            let value = try model.attribute(call.name, params)
                ?? (model as? any Predictor)?.prediction(call, params)
        else { throw call.unknown(in: fitted) }
        return Self.result(value)
    }

    /// The static methods of Spark's classes.
    private func help(_ call: AttributeCall, in session: any LearningSession) throws -> Value {
        let first = call.arguments.first?.text ?? ""
        let last = call.arguments.last ?? .null
        func created(_ name: String, _ model: any Model) throws -> Value {
            .text(
                add(
                    FittedModel(
                        model, Params(try .named("org.apache.spark.ml.feature.\(name)"), uid: first)
                    )))
        }
        func texts(_ value: Value) throws -> [String] {
            guard let texts = value.elements(\.text) else {
                throw SparkError(.illegalArgument, "labels and terms must be strings")
            }
            return texts
        }
        switch call.name {
        case "stopWordsRemoverGetDefaultOrUS": return .text(StopWords.locale)
        case "stopWordsRemoverLoadDefaultStopWords": return .texts(try StopWords.list(first))
        case "stringIndexerModelFromLabels":
            return try created("StringIndexerModel", try StringIndexerModel([try texts(last)]))
        case "stringIndexerModelFromLabelsArray":
            return try created(
                "StringIndexerModel", try StringIndexerModel(try (last.list ?? []).map(texts)))
        case "countVectorizerModelFromVocabulary":
            return try created("CountVectorizerModel", try CountVectorizerModel(try texts(last)))
        case "handleOverwrite":
            try ModelFiles(path: first, session: session).clear(overwrites: last.bool == true)
            return .null
        default: throw call.unknownHelper
        }
    }
}
