internal import Glibc
internal import SQLLanguage
internal import SparkKernels

/// The inverse document frequency of each term.
struct IDFModel: Model {
    private static let savedColumns: KeyValuePairs<String, SQLType> = [
        "idf": .vector, "docFreq": .array(.bigint), "numDocs": .bigint,
    ]
    private let weights: [Double]
    private let frequencies: [Int]
    private let documents: Int

    init(fitting stage: Stage, in session: any LearningSession) throws {
        let least = try stage.params.integer("minDocFreq", from: 0)
        let moments = try stage.moments(in: session)
        let counts = moments.positiveCounts
        weights = counts.map { $0 >= least ? log(Double(moments.count + 1) / Double($0 + 1)) : 0 }
        frequencies = counts.map { $0 >= least ? $0 : 0 }
        documents = moments.count
    }

    init(reading saved: SavedModel) throws {
        guard !saved.isFromSpark2 else {
            weights = try saved.row(["idf": .vector])[0].numbers()
            frequencies = Array(repeating: 0, count: weights.count)
            documents = 0
            return
        }

        let row = try saved.row(Self.savedColumns)
        weights = try row[0].numbers()
        frequencies = try row[1].elements(\.count)
        documents = row[2].count ?? 0
    }

    func tables(_ params: Params) -> [String: ModelTable] {
        let row = [
            Features(weights).sqlValue, .list(frequencies.map(SQLValue.count)), .count(documents),
        ]
        return ["data": ModelTable(Self.savedColumns, rows: [row])]
    }

    func transform(_ stage: inout Stage) throws {
        try stage.add(try stage.input("inputCol", .vector).scaled(by: weights), size: weights.count)
    }

    func details(_ params: Params) -> [String] {
        ["numDocs=\(documents)", "numFeatures=\(weights.count)"]
    }

    func attribute(_ name: String, _ params: Params) -> Value? {
        switch name {
        case "idf": .vector(Features(weights))
        case "docFreq": .integers(frequencies)
        case "numDocs": .integer(documents)
        default: nil
        }
    }
}

/// The terms of the features.
struct CountVectorizerModel: Model {
    private let vocabulary: [String]
    private let index: TermIndex

    init(_ vocabulary: [String]) throws {
        guard let index = TermIndex(distinct: vocabulary) else {
            throw DataError("a term of the vocabulary is repeated")
        }
        self.vocabulary = vocabulary
        self.index = index
    }

    init(fitting stage: Stage, in session: any LearningSession) throws {
        let params = stage.params
        let size = try stage.params.integer("vocabSize", from: 1)
        let bounds = [try params.real("minDF", from: 0), try params.real("maxDF", from: 0)]
        let counts = try TermCounts.count(
            try stage.rows([try stage.input("inputCol", .terms)], in: session))[0]
        let rows = bounds.map { $0 >= 1 ? $0 : $0 * Double(counts.rowCount) }
        guard rows[0] <= rows[1] else { throw params.error("maxDF must be at least minDF") }
        try self.init(Array(counts.terms(direction: 1, in: rows[0]...rows[1]).prefix(size)))
    }

    init(reading saved: SavedModel) throws {
        try self.init(try saved.row(["vocabulary": .array(.string)])[0].elements(\.stringValue))
    }

    var warning: String? { vocabulary.isEmpty ? "the vocabulary is empty; lower minDF" : nil }

    func tables(_ params: Params) -> [String: ModelTable] {
        [
            "data": ModelTable(
                ["vocabulary": .array(.string)], rows: [[.list(vocabulary.map(SQLValue.string))]])
        ]
    }

    func transform(_ stage: inout Stage) throws {
        let counts = try stage.input("inputCol", .terms).counted(
            index, isBinary: try stage.params.bool("binary"),
            least: try stage.params.real("minTF", from: 0))
        try stage.add(counts, metadata: AttributeGroup(size: index.count, attributes: [:]).metadata)
    }

    func details(_ params: Params) -> [String] { ["vocabularySize=\(index.count)"] }

    func attribute(_ name: String, _ params: Params) -> Value? {
        name == "vocabulary" ? .texts(vocabulary) : nil
    }
}
