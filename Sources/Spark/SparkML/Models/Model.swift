internal import SparkPlans
internal import Synchronization

/// The result of an estimator. Its parameters are separate, because the program can change them.
protocol Model: Sendable {
    init(fitting stage: Stage, in session: any LearningSession) throws
    init(reading saved: SavedModel) throws

    func transform(_ stage: inout Stage) throws
    /// The tables below the model's directory, by name.
    func tables(_ params: Params) -> [String: ModelTable]
    /// The members that its saved metadata has besides the parameters.
    var savedMembers: [String: Value] { get }
    /// What `repr` shows after the uid.
    func details(_ params: Params) -> [String]
    /// - Returns: nil if the model has no such attribute.
    func attribute(_ name: String, _ params: Params) throws -> Value?
    /// An attribute that is a DataFrame.
    func table(named name: String) -> ModelTable?
    /// What the client logs after the fit.
    var warning: String? { get }
}

extension Model {
    var savedMembers: [String: Value] { [:] }
    var warning: String? { nil }
    func table(named name: String) -> ModelTable? { nil }

    func description(_ params: Params) -> String {
        let equals = params.kind.name == "GBTClassificationModel" ? " = " : "="
        return (["\(params.kind.name): uid\(equals)\(params.uid)"] + details(params)).joined(
            separator: ", ")
    }
}

/// A model that the client refers to by an id.
final class FittedModel: PlanModel {
    /// A program that evaluates each batch of a stream never releases these summaries.
    private static let evaluationsMax = 100

    let id: String
    let model: any Model
    /// Those of its fit or its files.
    let params: Params
    private let summaries = Mutex<(count: Int, byName: [String: Summary])>((0, [:]))
    private let bytes = Mutex<[UInt8]?>(nil)

    init(_ model: any Model, _ params: Params, id: String = FittedModel.randomName()) {
        self.model = model
        self.params = params
        self.id = id
    }

    static func randomName() -> String {
        (0..<2).map { _ in String(UInt64.random(in: 1 << 60 ... .max), radix: 16) }.joined()
    }

    var encoded: [UInt8] {
        bytes.withLock { bytes in
            bytes = bytes ?? encode()
            return bytes ?? []
        }
    }

    /// - Returns: The name by which the client requests it; nil if the model has no summaries.
    func addSummary(over stage: Stage, isTraining: Bool, in session: any LearningSession) throws
        -> String?
    {
        guard let model = model as? any SummarizedModel else { return nil }
        let summary = try Summary(model, over: stage, isTraining: isTraining, in: session)
        return summaries.withLock { all in
            all.count += 1
            let name = isTraining ? "summary" : "evaluation\(all.count)"
            all.byName[name] = summary
            all.byName["evaluation\(all.count - Self.evaluationsMax)"] = nil
            return name
        }
    }

    func summary(named name: String) throws -> Summary {
        guard let summary = summaries.withLock({ $0.byName[name] }) else {
            throw params.error(
                "only the latest \(Self.evaluationsMax) results of evaluate are kept; call it again"
            )
        }
        return summary
    }
}
