// The reference entries for aggregate and window functions.
extension FunctionReference {
    /// Aggregate functions.
    ///
    /// The [language](../sql/language.md) has the rules for `DISTINCT`, `FILTER` and `ORDER BY`.
    /// The examples select from this table:
    ///
    /// `(VALUES (1, 'a', 10), (2, 'b', 20), (3, 'b', 60)) AS t (id, s, n)`
    static let aggregates: [Entry] = [
        Entry(
            "COUNT(a)", "The number of values that are not NULL. `COUNT(*)` counts rows.",
            example: "COUNT(DISTINCT s)", result: "2"),
        Entry(
            "COUNT_IF(c)", "The number of rows for which `c` is TRUE.",
            example: "COUNT_IF(n > 10)", result: "2"),
        Entry(
            "APPROX_COUNT_DISTINCT(a[, error])",
            "An estimate of the number of distinct values. Its relative standard deviation "
                + "is at most `error`, which is 0.05 by default and at least 0.0025.",
            example: "APPROX_COUNT_DISTINCT(s)", result: "2"),
        Entry(
            "SUM(a)",
            "The sum: a BIGINT for integers, and a DECIMAL(38, s) for decimals. It "
                + "overflows only if the emitted result does not fit.",
            example: "SUM(n)", result: "90"),
        Entry(
            "AVG(a)",
            "The average, with the type of `a`. For integers it is truncated, and for "
                + "decimals it is a DECIMAL(38, max(s, 6)).",
            example: "AVG(n)", result: "30"),
        Entry("MEAN(a)", "The average, with its fraction.", example: "MEAN(n)", result: "30.0"),
        Entry(
            "MIN(a)", "The lowest value. `a` cannot be a ROW, an ARRAY or a MAP.",
            example: "MIN(n)", result: "10"),
        Entry(
            "MAX(a)", "The highest value, likewise. NaN is the highest number.",
            example: "MAX(n)", result: "60"),
        Entry(
            "MIN_BY(a, b)",
            "`a` of the row with the lowest `b` that is not NULL. A tie does not depend on "
                + "the order of arrival.",
            example: "MIN_BY(s, n)", result: "a"),
        Entry(
            "MAX_BY(a, b)", "`a` of the row with the highest `b`, likewise.",
            example: "MAX_BY(id, n)", result: "3"),
        Entry("MEDIAN(a)", "The exact median.", example: "MEDIAN(n)", result: "20.0"),
        Entry(
            "PERCENTILE(a, fraction)",
            "An exact percentile, interpolated between values. `fraction` is a literal from "
                + "0 to 1, or an ARRAY of them.",
            example: "PERCENTILE(n, 0.75)", result: "40.0"),
        Entry(
            "PERCENTILE_CONT(fraction) WITHIN GROUP (ORDER BY a)", "The same as `PERCENTILE`.",
            example: "PERCENTILE_CONT(0.25) WITHIN GROUP (ORDER BY n)", result: "15.0"),
        Entry(
            "PERCENTILE_APPROX(a, fraction[, accuracy])",
            "An estimate within 1 % of the value at the nearest rank, or within 1 / "
                + "`accuracy`, which is at most 10,000. Unlike Spark's, it need not be one of the "
                + "values.",
            example: "ROUND(PERCENTILE_APPROX(n, 0.5))", result: "20.0"),
        Entry(
            "APPROX_PERCENTILE(a, fraction)", "The same as `PERCENTILE_APPROX`.",
            example: "APPROX_PERCENTILE(n, 1)", result: "60.0"),
        Entry(
            "VAR_POP(a)",
            "The variance of a population. It has the type of `AVG(a)`, as do the other "
                + "variances and deviations.",
            example: "VAR_POP(n)", result: "466"),
        Entry("VAR_SAMP(a)", "The variance of a sample.", example: "VAR_SAMP(n)", result: "700"),
        Entry("VARIANCE(a)", "The same as `VAR_SAMP`.", example: "VARIANCE(id)", result: "1"),
        Entry(
            "STDDEV_POP(a)", "The standard deviation of a population.",
            example: "STDDEV_POP(n)", result: "21"),
        Entry(
            "STDDEV_SAMP(a)", "The standard deviation of a sample.",
            example: "STDDEV_SAMP(n)", result: "26"),
        Entry("STDDEV(a)", "The same as `STDDEV_SAMP`.", example: "STDDEV(id)", result: "1"),
        Entry(
            "BOOL_AND(c)", "Whether all values are TRUE.",
            example: "BOOL_AND(n > 10)", result: "false"),
        Entry("EVERY(c)", "The same as `BOOL_AND`.", example: "EVERY(n > 0)", result: "true"),
        Entry(
            "BOOL_OR(c)", "Whether any value is TRUE.",
            example: "BOOL_OR(n > 10)", result: "true"),
        Entry(
            "FIRST_VALUE(a [RESPECT NULLS])", "The first value to arrive.",
            example: "FIRST_VALUE(n)", result: "10"),
        Entry(
            "LAST_VALUE(a [RESPECT NULLS])", "The last value to arrive.",
            example: "LAST_VALUE(n)", result: "60"),
        Entry(
            "ANY_VALUE(a)", "One of the values.",
            example: "ANY_VALUE(s) FILTER (WHERE id > 1)", result: "b"),
        Entry(
            "SINGLE_VALUE(a)", "The value of the only row. A second row is an error.",
            example: "SINGLE_VALUE(n) FILTER (WHERE id = 2)", result: "20"),
        Entry(
            "LISTAGG(s[, separator])", "The joined strings; the default separator is a comma.",
            example: "LISTAGG(s)", result: "a,b,b"),
        Entry(
            "STRING_AGG(s[, separator])", "The same as `LISTAGG`.",
            example: "STRING_AGG(s, '-')", result: "a-b-b"),
        Entry(
            "ARRAY_AGG(a [IGNORE NULLS])", "An array of the values, by default including NULL.",
            example: "ARRAY_AGG(n)", result: "[10,20,60]"),
        Entry(
            "COLLECT_LIST(a)", "An array of the values that are not NULL. It can be empty.",
            example: "COLLECT_LIST(s)", result: #"["a","b","b"]"#),
        Entry(
            "COLLECT_SET(a)", "An array of the distinct values that are not NULL.",
            example: "COLLECT_SET(s)", result: #"["a","b"]"#),
        Entry(
            "JSON_ARRAYAGG(a [NULL ON NULL])",
            "A JSON array of the values, which is `[]` without any.",
            example: "JSON_ARRAYAGG(n)", result: "[10,20,60]"),
        Entry(
            "JSON_OBJECTAGG([KEY] key VALUE a [ABSENT ON NULL])",
            "A JSON object with sorted keys, which is `{}` without rows. A key that is NULL "
                + "or repeated is an error.",
            example: "JSON_OBJECTAGG(s VALUE n) FILTER (WHERE id < 3)",
            result: #"{"a":10,"b":20}"#),
    ]

    /// Functions that require OVER.
    ///
    /// Each example shows the values of the three rows of that table.
    static let windows: [Entry] = [
        Entry(
            "ROW_NUMBER()", "The position in the partition, from 1.",
            example: "ROW_NUMBER() OVER (ORDER BY id)", result: "1; 2; 3"),
        Entry(
            "RANK()", "The position of the first row with an equal order.",
            example: "RANK() OVER (ORDER BY n / 50)", result: "1; 1; 3"),
        Entry(
            "DENSE_RANK()", "Like `RANK`, without gaps.",
            example: "DENSE_RANK() OVER (ORDER BY n / 50)", result: "1; 1; 2"),
        Entry(
            "PERCENT_RANK()", "(rank − 1) / (rows − 1).",
            example: "PERCENT_RANK() OVER (ORDER BY id)", result: "0.0; 0.5; 1.0"),
        Entry(
            "CUME_DIST()", "The fraction of rows that do not follow the row in the order.",
            example: "ROUND(CUME_DIST() OVER (ORDER BY s), 2)", result: "0.33; 1.0; 1.0"),
        Entry(
            "NTILE(n)", "The row's group among `n` groups of nearly equal size.",
            example: "NTILE(2) OVER (ORDER BY id)", result: "1; 1; 2"),
        Entry(
            "LAG(a[, offset[, default]])",
            "The value `offset` rows earlier. The offset is a literal and defaults to 1; a "
                + "negative one reverses the direction.",
            example: "LAG(n) OVER (ORDER BY id)", result: "NULL; 10; 20"),
        Entry(
            "LEAD(a[, offset[, default]])", "The value `offset` rows later.",
            example: "LEAD(n) OVER (ORDER BY id)", result: "20; 60; NULL"),
        Entry(
            "NTH_VALUE(a, n)", "The value of the frame's `n`th row.",
            example: "NTH_VALUE(n, 2) OVER (ORDER BY id)", result: "NULL; 20; 20"),
    ]
}
