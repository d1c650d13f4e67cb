package import SQLLanguage
internal import SparkWire

/// What another process needs to repeat one analysis. A plan holds closures, so it cannot be sent.
final class PlanRecipe: Sendable {
    /// What the analysis has produced.
    enum Kind: Int, ProtoEnum { case frame, bound, viewQuery, function }

    /// One response of the session to the analysis.
    enum Answer: Sendable {
        case none
        case bytes([UInt8])
        /// The product of an earlier analysis.
        case recipe(PlanRecipe)
        case failure(String)
    }

    let kind: Kind
    /// A `Relation`, or the command that registers a function.
    let message: ArraySlice<UInt8>
    let bindingID: String?
    /// As in `FrameEnvironment.recordedSettings`.
    let settings: [String: String]
    /// The views and the registered functions that it has used.
    let views: [String: PlanRecipe]
    let functions: [String: PlanRecipe]
    let answers: [Answer]

    /// - Returns: nil unless the analysis was recorded.
    init?(_ kind: Kind, of message: ArraySlice<UInt8>, in analysis: Analysis) {
        guard let tape = analysis.environment as? PlanTape, let settings = tape.recordedSettings
        else { return nil }
        // A copy, because the message can be a small part of its request.
        self.kind = kind
        self.message = Array(message)[...]
        self.settings = settings
        bindingID = analysis.bindingID
        answers = tape.answers
        views = analysis.usedViews.compactMapValues(\.recipe)
        functions = analysis.usedFunctions.compactMapValues(\.recipe)
    }

    private var inputs: [PlanRecipe] {
        Array(views.values) + functions.values
            + answers.compactMap { if case .recipe(let recipe) = $0 { recipe } else { nil } }
    }

    /// The recipe after all those that it needs.
    fileprivate var encoded: [UInt8] {
        var numbers = [ObjectIdentifier: Int]()
        var book = MessageWriter<RecipeField>()
        var open = [(recipe: self, hasInputs: false)]
        while let (recipe, hasInputs) = open.popLast() {
            guard numbers[ObjectIdentifier(recipe)] == nil else { continue }
            guard hasInputs else {
                open += [(recipe, true)] + recipe.inputs.map { ($0, false) }
                continue
            }
            book.add(.recipe, bytes: recipe.fields { numbers[ObjectIdentifier($0)] ?? -1 })
            numbers[ObjectIdentifier(recipe)] = numbers.count
        }
        return book.bytes
    }

    private func fields(number: (PlanRecipe) -> Int) -> [UInt8] {
        var fields = MessageWriter<RecipeField>()
        fields.add(.kind, value: kind)
        fields.add(.bytes, bytes: Array(message))
        if let bindingID { fields.add(.text, string: bindingID) }
        let pairs: [(RecipeField, [String: String])] = [
            (.setting, settings), (.view, views.mapValues { "\(number($0))" }),
            (.function, functions.mapValues { "\(number($0))" }),
        ]
        for (field, entries) in pairs {
            for (key, value) in entries {
                fields.add(field, key: key, value: value.utf8)
            }
        }
        for answer in answers {
            fields.add(.answer, as: RecipeField.self) {
                switch answer {
                case .none: break
                case .bytes(let bytes): $0.add(.bytes, bytes: bytes)
                case .recipe(let recipe): $0.add(.number, int: number(recipe))
                case .failure(let message): $0.add(.text, string: message)
                }
            }
        }
        return fields.bytes
    }
}

/// The fields of a list of recipes, of a recipe and of an answer.
enum RecipeField: Int, ProtoField {
    case recipe = 1
    case kind, bytes, text, number, setting, view, function, answer
}

/// The analysis that a query's plan comes from.
package struct PlanOrigin: Sendable {
    /// What the analysis has produced. `RelationSketch` describes a plan in their terms.
    package let roots: [Relation]
    package let settings: QuerySettings
    /// Returns the Python modules that the program has added.
    package var modules: @Sendable () throws -> [String: [UInt8]] = { [:] }
    private let recipe: PlanRecipe

    init(_ frame: DataFrame, settings: QuerySettings, recipe: PlanRecipe) {
        roots = frame.roots
        self.settings = settings
        self.recipe = recipe
    }

    /// The input of `PlanReplay`.
    package var encoded: [UInt8] { recipe.encoded }
}

extension DataFrame {
    var roots: [Relation] { [relation] + (extended.map { [$0] } ?? []) }
}
