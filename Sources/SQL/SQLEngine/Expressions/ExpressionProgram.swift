internal import MillraceStreams
internal import SQLValues

/// Evaluates expressions over batches, in one lane.
package final class ExpressionProgram {
    private let frame: EvaluationFrame
    private let outputs: [Evaluator]
    /// The input columns, if that is all that the expressions are.
    private let picks: [Int]?
    private let valid = SelectionBuffer()
    private lazy var passed = frame.takeRowList()

    package convenience init(_ expressions: [BoundExpression], _ context: OperatorContext) {
        self.init(expressions, context, stage: nil)
    }

    /// - Parameter stage: set if the expressions share work with those of other operators.
    init(_ expressions: [BoundExpression], _ context: OperatorContext, stage: SharingStage?) {
        frame = EvaluationFrame(context)
        if let stage {
            frame.sharing = (stage.work(in: context.lane), stage.index)
        } else {
            frame.share(among: expressions)
        }

        let compiler = ExpressionCompiler(frame)
        outputs = expressions.map { compiler.compile($0).evaluate }
        let indices = expressions.compactMap(\.columnIndex)
        picks = indices.count == expressions.count ? indices : nil
    }

    /// - Returns: a column for each expression, valid until the next call. Rows keep their indices
    ///   and details. A row with a data error is reported to the context and left out.
    package func run(_ batch: Batch) -> Batch { finish(evaluate(batch)) }

    /// Like `run`, but evaluates the batch in parts if its results need too much memory at once.
    /// - Parameter body: gets each part's input and results.
    package func run(_ batch: Batch, _ body: (_ input: Batch, _ results: Batch) -> Void) {
        let results = evaluate(batch)
        guard frame.isOutOfMemory, batch.rows.count > 1 else { return body(batch, finish(results)) }
        let middle = batch.rows.count / 2
        for half in [batch.rows[..<middle], batch.rows[middle...]] {
            run(
                Batch(columns: batch.columns, rows: .init(rebasing: half), details: batch.details),
                body)
        }
    }

    /// For a program with one condition: the batch with only the rows for which it is TRUE.
    package func filter(_ batch: Batch) -> Batch {
        passed.count = 0
        run(batch) { _, results in
            let nulls = results.columns[0].nulls
            let values = results.columns[0].integers
            var list = passed
            for row in results.rows { list.append(row, if: !nulls[row] && values[row] != 0) }
            passed = list
        }
        return Batch(columns: batch.columns, rows: passed.rows, details: batch.details)
    }

    private func evaluate(_ batch: Batch) -> Batch {
        frame.begin(batch.columns)
        frame.isDivisible = batch.rows.count > 1
        let columns = picks?.map { batch.columns[$0] } ?? outputs.map { $0(batch.rows) }
        return Batch(columns: columns, rows: batch.rows, details: batch.details)
    }

    private func finish(_ results: Batch) -> Batch {
        guard !frame.errors.isEmpty || frame.hasLaneFailed else { return results }
        valid.removeAll()
        for row in results.rows where !frame.hasLaneFailed {
            guard let error = frame.errors[row] else {
                valid.append(row)
                continue
            }
            frame.context?.reject(results.details[row], error)
        }
        return Batch(columns: results.columns, rows: valid.rows, details: results.details)
    }
}

/// Computes an expression for the selected rows.
typealias Evaluator = (Selection) -> Column

/// What the expressions of a program share while they evaluate a batch.
final class EvaluationFrame {
    /// The size of one string or nested value that a function computes.
    static var valueBytesMax: Int { SQLLimits.valueBytes }
    /// A batch whose values need more is divided.
    private static var batchBytesMax: Int { 128 << 20 }
    private static var rowBytesMax: Int { 4 * valueBytesMax }

    /// Nil while the binder computes a constant.
    let context: OperatorContext?
    let settings: QuerySettings
    /// The rules of `settings.timeZone`, except within `using`.
    private(set) var zone: ZoneRules
    private(set) var isInOtherZone = false
    /// Nil if the expressions share no work.
    var sharing: (work: SharedWork, stage: Int)?
    let arena = Arena()
    /// Space in which a function builds the value of one row.
    let scratch = ValueWriter()
    let partOffsets = PartOffsets()
    /// For a lambda function: the frame of its call, and the first column that it has captured.
    var enclosing: (frame: EvaluationFrame, firstCaptured: Int)?
    private(set) var input: [Column] = []
    /// Counts the calls of `begin`.
    private(set) var batchNumber = 0
    /// The first error of each row that has one. The row's value is NULL from there on.
    private(set) var errors: [Int: any Error] = [:]
    private(set) var isOutOfMemory = false
    /// Whether the batch can be evaluated again in smaller parts.
    var isDivisible = false
    var hasLaneFailed = false
    private var rowLists: [RowList] = []
    private var spareRowLists: [RowList] = []

    init(_ context: OperatorContext, zone: ZoneRules? = nil) {
        self.context = context
        settings = context.query.settings
        self.zone = zone ?? context.query.zone
    }

    init(_ settings: QuerySettings, zone: ZoneRules) {
        context = nil
        self.settings = settings
        self.zone = zone
    }

    deinit { for list in rowLists { list.start.deallocate() } }

    func begin(_ columns: [Column]) {
        if let sharing { sharing.work.begin(stage: sharing.stage) }
        input = columns
        isOutOfMemory = false
        batchNumber = batchNumber + 1
        if !errors.isEmpty { errors.removeAll() }
        partOffsets.removeAll()
        arena.reset()
    }

    /// Compiles or evaluates an expression in another time zone.
    func using<Result>(_ other: ZoneRules, _ body: () -> Result) -> Result {
        let own = zone
        zone = other
        let wasInOtherZone = exchange(&isInOtherZone, with: true)
        defer {
            zone = own
            isInOtherZone = wasInOtherZone
        }
        return body()
    }

    func fail(_ row: Int, _ error: any Error) { if errors[row] == nil { errors[row] = error } }

    /// Checks that a computed value may have this size.
    @inline(__always)
    func checkSize(_ count: Int) throws {
        if count > Self.valueBytesMax { throw Self.valueTooLarge() }
    }

    func allocate(_ count: Int) throws -> UnsafeMutablePointer<UInt8> {
        try checkSize(count)
        guard arena.byteCount + count <= (isDivisible ? Self.batchBytesMax : Self.rowBytesMax)
        else {
            isOutOfMemory = true
            throw Self.rowTooLarge()
        }
        return arena.allocate(count)
    }

    @inline(never)
    private static func valueTooLarge() -> any Error {
        DataError(
            "a computed value is larger than the limit of \(valueBytesMax >> 20) MiB; divide the "
                + "input into several rows")
    }

    @inline(never)
    private static func rowTooLarge() -> any Error {
        DataError(
            "the computed values of a row need more than the limit of \(rowBytesMax >> 20) MiB; "
                + "divide the input into several rows")
    }

    /// An empty list, which lasts as long as the frame. `release` makes it reusable.
    func takeRowList() -> RowList {
        if let spare = spareRowLists.popLast() { return spare }

        let list = RowList(start: .allocate(capacity: Batch.capacity))
        rowLists.append(list)
        return list
    }

    func release(_ list: RowList) { spareRowLists.append(RowList(start: list.start)) }
}
