internal import MillraceStreams
internal import SQLValues

// Where Spark narrows a value. Checkpoints hold the kernels' names. If Spark fails instead, the
// exact result stays.
extension SQLType {
    var isLongDecimal: Bool { if case .decimal(35..., _) = self { true } else { false } }
}

extension FunctionCall {
    /// An operand of `try_divide` of an integer and a text. In ANSI mode, the text is a BIGINT.
    /// Spark's `/` fails for a fraction, which Millrace divides.
    func wholeDouble(_ value: BoundExpression) throws(ScriptError) -> BoundExpression {
        let plain = try cast(value, to: .double)
        guard value.type == .string, try cast(value, to: .bigint).literalValue == nil else {
            return plain
        }
        return Kernel.wholeTextOrNull.call([value], .double)
    }
}

extension Kernel {
    fileprivate static let wholeTextOrNull = Kernel("CAST") { _ in
        { call in
            guard let whole = ValueText.parseInteger(call.text(0).trimmed) else { return }
            call.set(real: Double(whole))
        }
    }

    /// `map[index]` for an integer index, which has a `try_cast` to the type of the keys. Without
    /// ANSI mode, Spark's cast wraps around instead.
    static let narrowedItem = Kernel(compiled: "ITEM") { compiler, site in
        var operands = site.operands
        let settings = site.frame.settings
        if operands[1].kind == .cast(orNull: true), !settings.isANSI,
            let key = try? Functions.cast(
                operands[1].operands[0], to: operands[1].type, in: settings)
        {
            operands[1] = key
        }
        return compiler.apply(operands, type: site.type, site.flinkFunction("ITEM"))
    }
}

extension FunctionFactory {
    func negatingLongDecimal(onlyNegative: Bool) -> RowFunction {
        let limit = decimalLimit
        return { call in
            if onlyNegative, call.decimal(0) >= 0 { return call.set(decimal: call.decimal(0)) }

            let rounded = call.decimal(0).roundedAsInScala
            call.set(decimal: rounded.magnitude < limit ? -rounded : -call.decimal(0))
        }
    }
}

extension Int128 {
    /// The operators of Scala's `BigDecimal` keep 34 significant digits.
    var roundedAsInScala: Int128 {
        guard !Decimals.fits(self, precision: 34) else { return self }

        let excess = (34..<38).count { !Decimals.fits(self, precision: $0) }
        return Rounding.halfEven.apply(self, dropping: excess) * Decimals.power(excess)
    }
}
