// The reference entries for logic, numbers and random values.
extension FunctionReference {
    /// Comparison and logic.
    ///
    /// `CASE`, `IF` and `COALESCE` evaluate only the branch that a row needs, so
    /// `CASE WHEN b <> 0 THEN a / b END` cannot divide by zero.
    ///
    /// `CAST(a AS type)` and `a::type` fail for an invalid or too large value, and `TRY_CAST` gives
    /// NULL. They make these conversions:
    ///
    /// - Between numbers and BOOLEAN. A cast to an integer truncates, and one to a decimal rounds
    ///   half away from zero.
    /// - From any type to STRING: `TRUE`, `1.0E7`, `2024-01-31 12:00:00.000`, `[1, 2]`, `{a=1}`,
    ///   `(1, a)`.
    /// - From STRING to a number, BOOLEAN, BYTES, DATE or a timestamp. Except for BYTES,
    ///   surrounding spaces are ignored. A timestamp may have `T` and a UTC offset.
    /// - Between DATE and timestamps. Extra digits are dropped.
    /// - Between ARRAY, MAP or ROW types of the same shape, part by part.
    ///
    /// Without a `CAST`, numbers convert to wider numbers, DATE to TIMESTAMP, and TIMESTAMP to
    /// TIMESTAMP_LTZ. A string converts when it is compared with a date or a timestamp, but not
    /// with a number.
    static let logic: [Entry] = [
        Entry(
            "a = b",
            "Also `<>`, `!=`, `<`, `<=`, `>` and `>=`. Strings compare by their UTF-8 bytes. NaN "
                + "equals NaN and is the highest number.",
            example: "'a' < 'b'", result: "true"),
        Entry(
            "a IS [NOT] DISTINCT FROM b", "Like `<>` and `=`, but NULL equals NULL.",
            example: "1 IS DISTINCT FROM NULL", result: "true"),
        Entry(
            "a IS [NOT] NULL", "Also `TRUE`, `FALSE` and `UNKNOWN`. Never NULL.",
            example: "(1 < NULL) IS UNKNOWN", result: "true"),
        Entry(
            "a [NOT] BETWEEN [SYMMETRIC] b AND c",
            "Includes both bounds. With `SYMMETRIC`, they can be in either order.",
            example: "3 BETWEEN 1 AND 3", result: "true"),
        Entry(
            "a [NOT] IN (b, …)", "NULL if nothing matches and the list contains NULL.",
            example: "3 IN (1, NULL)", result: "NULL"),
        Entry(
            "a AND b", "Also `OR` and `NOT`, in three-valued logic.",
            example: "FALSE AND NULL", result: "false"),
        Entry(
            "CASE [a] WHEN b THEN r … [ELSE r] END",
            "The result of the first true condition, or of the first value that equals `a`.",
            example: "CASE 2 WHEN 1, 2 THEN 'low' END", result: "low"),
        Entry(
            "IF(c, a, b)", "`a` if `c` is TRUE, otherwise `b`.",
            example: "IF(1 > 2, 'yes', 'no')", result: "no"),
        Entry(
            "COALESCE(a, …)", "The first argument that is not NULL.",
            example: "COALESCE(NULL, 2, 3)", result: "2"),
        Entry(
            "IFNULL(a, b)", "`b` if `a` is NULL, otherwise `a`.",
            example: "IFNULL(NULL, 0)", result: "0"),
        Entry(
            "NULLIF(a, b)", "NULL if `a = b`, otherwise `a`.",
            example: "NULLIF(0, 0)", result: "NULL"),
        Entry("GREATEST(a, …)", "The highest argument.", example: "GREATEST(1, 5, 3)", result: "5"),
        Entry("LEAST(a, …)", "The lowest argument.", example: "LEAST(1, 5, 3)", result: "1"),
        Entry(
            "TYPEOF(a)", "The name of the type. Never NULL.",
            example: "TYPEOF(1.5)", result: "DECIMAL(2, 1)"),
    ]

    /// Numbers.
    ///
    /// Integer and decimal overflow and division by zero are errors. FLOAT and DOUBLE follow IEEE
    /// 754 and give `Infinity` or `NaN`.
    ///
    /// Two integers give the wider type. A FLOAT with an integer or a FLOAT gives FLOAT, and any
    /// other combination with FLOAT or DOUBLE gives DOUBLE. With a decimal, an INT counts as
    /// DECIMAL(10, 0) and a BIGINT as DECIMAL(19, 0). For DECIMAL(p1, s1) and DECIMAL(p2, s2):
    ///
    /// | Operator | Digits before the point | Scale |
    /// | --- | --- | --- |
    /// | `+`, `-` | max(p1 − s1, p2 − s2) + 1 | max(s1, s2) |
    /// | `*` | p1 − s1 + p2 − s2 + 1 | s1 + s2 |
    /// | `/` | p1 − s1 + s2 | max(6, s1 + p2 + 1) |
    /// | `%` | min(p1 − s1, p2 − s2) | max(s1, s2) |
    ///
    /// If that is more than 38 digits, the scale is reduced, but not below 6.
    static let numbers: [Entry] = [
        Entry(
            "a + b", "Also `-`, `*` and `/`. Integer division truncates.",
            example: "-7 / 2", result: "-3"),
        Entry(
            "MOD(a, b)", "The remainder, with the sign of `a`. Also `a % b`.",
            example: "MOD(-7, 3)", result: "-1"),
        Entry("ABS(a)", "The absolute value.", example: "ABS(-2.5)", result: "2.5"),
        Entry("SIGN(a)", "-1, 0 or 1.", example: "SIGN(-8)", result: "-1"),
        Entry("FLOOR(a)", "Rounds down.", example: "FLOOR(-2.5)", result: "-3"),
        Entry("CEIL(a)", "Rounds up.", example: "CEIL(2.1)", result: "3"),
        Entry(
            "ROUND(a[, places])", "Rounds half away from zero. `places` may be negative.",
            example: "ROUND(2.345, 2)", result: "2.35"),
        Entry(
            "TRUNCATE(a[, places])", "Rounds toward zero. `places` may be negative.",
            example: "TRUNCATE(2.349, 2)", result: "2.34"),
        Entry("SQRT(a)", "The square root.", example: "SQRT(9)", result: "3.0"),
        Entry("CBRT(a)", "The cube root.", example: "CBRT(8)", result: "2.0"),
        Entry("POWER(a, b)", "`a` to the power of `b`.", example: "POWER(2, 10)", result: "1024.0"),
        Entry("EXP(a)", "e to the power of `a`.", example: "EXP(0)", result: "1.0"),
        Entry("LN(a)", "The natural logarithm.", example: "LN(1)", result: "0.0"),
        Entry(
            "LOG([base, ]a)", "The logarithm. The default base is e, not 10 as in PostgreSQL.",
            example: "LOG(3, 81)", result: "4.0"),
        Entry("LOG2(a)", "The logarithm to base 2.", example: "LOG2(8)", result: "3.0"),
        Entry("LOG10(a)", "The logarithm to base 10.", example: "LOG10(1000)", result: "3.0"),
        Entry("E()", "Euler's number.", example: "E()", result: "2.718281828459045"),
        Entry("PI()", "The number π.", example: "PI()", result: "3.141592653589793"),
        Entry(
            "SIN(a)", "The sine of an angle in radians.",
            example: "SIN(PI() / 2)", result: "1.0"),
        Entry("COS(a)", "The cosine.", example: "COS(PI())", result: "-1.0"),
        Entry("TAN(a)", "The tangent.", example: "ROUND(TAN(1), 3)", result: "1.557"),
        Entry("COT(a)", "The cotangent.", example: "ROUND(COT(1), 3)", result: "0.642"),
        Entry(
            "ASIN(a)", "The inverse sine, in radians.",
            example: "ROUND(ASIN(1), 3)", result: "1.571"),
        Entry("ACOS(a)", "The inverse cosine.", example: "ACOS(1)", result: "0.0"),
        Entry("ATAN(a)", "The inverse tangent.", example: "ROUND(ATAN(1), 3)", result: "0.785"),
        Entry(
            "ATAN2(y, x)", "The angle of the point (x, y).",
            example: "ROUND(ATAN2(1, -1), 3)", result: "2.356"),
        Entry("SINH(a)", "The hyperbolic sine.", example: "ROUND(SINH(1), 3)", result: "1.175"),
        Entry("COSH(a)", "The hyperbolic cosine.", example: "COSH(0)", result: "1.0"),
        Entry("TANH(a)", "The hyperbolic tangent.", example: "ROUND(TANH(1), 3)", result: "0.762"),
        Entry(
            "DEGREES(a)", "Converts radians to degrees.",
            example: "DEGREES(PI())", result: "180.0"),
        Entry(
            "RADIANS(a)", "Converts degrees to radians.",
            example: "RADIANS(180)", result: "3.141592653589793"),
        Entry(
            "ISNAN(a)", "Whether the value is NaN. FALSE for NULL.",
            example: "ISNAN(SQRT(-1))", result: "true"),
        Entry(
            "BITAND(a, b)", "The bitwise AND of two integers.",
            example: "BITAND(6, 3)", result: "2"),
        Entry("BITOR(a, b)", "The bitwise OR.", example: "BITOR(6, 3)", result: "7"),
        Entry("BITXOR(a, b)", "The bitwise exclusive OR.", example: "BITXOR(6, 3)", result: "5"),
    ]

    /// Random values.
    ///
    /// Each call gives a new value for each row. To use one value twice, select it in a subquery.
    /// Random functions are refused in the condition of an outer join, and in a condition that
    /// matches rows with those of a subquery.
    ///
    /// A literal seed gives the same sequence as in Flink. Each lane starts that sequence, and
    /// starts it again after a restart. With a column as the seed, equal seeds give equal values.
    ///
    /// If its input can be updated, a query stores the results of random functions, `NOW()` and
    /// Python calls for each distinct input row, so that a retraction removes the row that was
    /// emitted. `table.exec.state.ttl` applies to this state.
    static let random: [Entry] = [
        Entry(
            "RAND([seed])", "A DOUBLE that is at least 0 and less than 1.",
            example: "RAND(42)", result: "0.7275636800328681"),
        Entry(
            "RAND_INTEGER([seed, ]bound)", "An INT that is at least 0 and less than `bound`.",
            example: "RAND_INTEGER(6) BETWEEN 0 AND 5", result: "true"),
        Entry(
            "UUID()", "A random UUID of version 4, as a string.",
            example: "CHAR_LENGTH(UUID())", result: "36"),
    ]
}
