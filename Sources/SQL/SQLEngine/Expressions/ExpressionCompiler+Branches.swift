internal import SQLValues

// Expressions that evaluate each operand only for the rows that are still undecided.
extension ExpressionCompiler {
    /// Compiles an operand whose value is used up before the next operand is evaluated.
    private func transient(_ expression: BoundExpression) -> Evaluator {
        let step = compile(expression)
        release(step)
        return step.evaluate
    }

    /// - Parameter decisive: the operand value that decides the result: 0 for AND, 1 for OR.
    func connective(_ operands: [BoundExpression], decisive: Int64) -> Step {
        let result = takeRegister(.boolean)
        let tests = operands.map(transient)
        return Step(register: result) { [frame] rows in
            let (nulls, values) = (result.nulls, result.integers)
            for row in rows { (nulls[row], values[row]) = (false, 1 - decisive) }
            frame.narrow(rows, steps: tests.count) { index, rows, undecided in
                let test = tests[index](rows)
                let (unknown, outcomes) = (test.nulls, test.integers)
                for row in rows {
                    if !unknown[row], outcomes[row] == decisive {
                        (nulls[row], values[row]) = (false, decisive)
                    } else {
                        if unknown[row] { nulls[row] = true }
                        undecided.append(row)
                    }
                }
            }
            return result
        }
    }

    func choice(_ operands: [BoundExpression], type: SQLType) -> Step {
        let result = takeRegister(type)
        let parts = operands.map(transient)
        return Step(register: result) { [frame] rows in
            func take(_ part: Evaluator, _ rows: Selection) {
                guard !rows.isEmpty else { return }
                let values = part(rows)
                for row in rows { result.set(row, from: values, at: row, borrows: true) }
            }
            frame.narrow(rows, steps: parts.count / 2 + 1) { index, rows, undecided in
                guard 2 * index + 1 < parts.count else { return take(parts[2 * index], rows) }
                let (test, chosen) = (parts[2 * index](rows), frame.takeSelection())
                let (unknown, outcomes) = (test.nulls, test.integers)
                for row in rows {
                    (!unknown[row] && outcomes[row] != 0 ? chosen : undecided).append(row)
                }
                take(parts[2 * index + 1], chosen.rows)
                frame.release(chosen)
            }
            return result
        }
    }

    func coalesce(_ operands: [BoundExpression], type: SQLType) -> Step {
        let result = takeRegister(type)
        let parts = operands.map(transient)
        return Step(register: result) { [frame] rows in
            frame.narrow(rows, steps: parts.count) { index, rows, undecided in
                let values = parts[index](rows)
                for row in rows {
                    result.set(row, from: values, at: row, borrows: true)
                    if values.nulls[row] { undecided.append(row) }
                }
            }
            return result
        }
    }
}

extension EvaluationFrame {
    /// Runs steps in turn, each on the rows that the one before has left undecided.
    fileprivate func narrow(
        _ rows: Selection, steps: Int,
        _ step: (_ index: Int, Selection, _ undecided: SelectionBuffer) -> Void
    ) {
        var (rows, next, other) = (rows, takeSelection(), takeSelection())
        for index in 0..<steps {
            guard !rows.isEmpty else { break }
            next.removeAll()
            step(index, rows, next)
            rows = next.rows
            swap(&next, &other)
        }
        release(next)
        release(other)
    }
}
