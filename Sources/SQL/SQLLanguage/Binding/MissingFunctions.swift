/// The errors for calls of functions that are not defined.
package enum MissingFunctions {
    /// Functions of Flink, Spark and PostgreSQL, and what to use in their place.
    private static let replacements: [(names: String, advice: String)] = [
        (
            "EXPLODE EXPLODE_OUTER POSEXPLODE POSEXPLODE_OUTER INLINE INLINE_OUTER UNNEST",
            "write CROSS JOIN UNNEST(array) AS u (element) in FROM"
        ),
        (
            "WINDOW WINDOW_TIME TIME_BUCKET DATE_BIN",
            "use FROM TABLE(TUMBLE(TABLE t, DESCRIPTOR(time), INTERVAL '1' MINUTE)), or HOP"
        ),
        (
            "SESSION_WINDOW",
            "use FROM TABLE(SESSION(TABLE t, DESCRIPTOR(time), INTERVAL '1' MINUTE))"
        ),
        (
            "FROM_JSON JSON_TUPLE PARSE_JSON TRY_PARSE_JSON SCHEMA_OF_JSON JSON_TABLE JSON_EXTRACT "
                + "JSON_EXTRACT_STRING JSON_EXTRACT_PATH JSON_EXTRACT_PATH_TEXT VARIANT_GET",
            "read fields with JSON_VALUE or JSON_QUERY, or declare a ROW column in a JSON table"
        ),
        ("JSON_BUILD_OBJECT JSONB_BUILD_OBJECT", "use JSON_OBJECT('key' VALUE value)"),
        ("JSON_BUILD_ARRAY JSONB_BUILD_ARRAY", "use JSON_ARRAY"),
        ("TO_JSONB ROW_TO_JSON ARRAY_TO_JSON", "use JSON_STRING"),
        ("JSON_VALID", "use text IS JSON"),
        ("FROM_CSV STRING_TO_ARRAY STRING_SPLIT STR_SPLIT", "use SPLIT"),
        ("STRUCT", "use ROW or NAMED_STRUCT"),
        ("LIST_VALUE", "use ARRAY[a, b]"),
        ("CREATE_MAP", "use MAP[key, value]"),
        (
            "TRANSFORM FILTER AGGREGATE REDUCE FORALL ZIP_WITH MAP_FILTER TRANSFORM_KEYS "
                + "TRANSFORM_VALUES",
            "expand the value with UNNEST, or write a Python function"
        ),
        ("GENERATE_SERIES RANGE", "use UNNEST(SEQUENCE(first, last)) in FROM"),
        ("ARRAY_LENGTH LEN", "use CARDINALITY for an array, or LENGTH for a string"),
        ("ARRAY_COMPACT", "use ARRAY_REMOVE(array, NULL)"),
        ("ARRAYS_OVERLAP", "use CARDINALITY(ARRAY_INTERSECT(a, b)) > 0"),
        ("TRY_ELEMENT_AT GET", "use ELEMENT_AT, which counts from 1"),
        ("DATE_PART DATEPART EPOCH DECADE CENTURY", "use EXTRACT(unit FROM time)"),
        ("WEEKDAY", "use EXTRACT(ISODOW FROM time) - 1"),
        ("DATEADD", "use TIMESTAMPADD(unit, n, time)"),
        ("DATE_DIFF TIMEDIFF MONTHS_BETWEEN AGE", "use TIMESTAMPDIFF(unit, start, end)"),
        ("TO_CHAR STRFTIME DAYNAME MONTHNAME", "use DATE_FORMAT for a time, or CAST"),
        ("STRPTIME STR_TO_DATE TRY_TO_TIMESTAMP TO_TIMESTAMP_NTZ", "use TO_TIMESTAMP"),
        ("TO_UNIX_TIMESTAMP", "use UNIX_TIMESTAMP"),
        ("TIMEZONE CONVERT_TIMEZONE", "use CONVERT_TZ(time, from_zone, to_zone)"),
        ("GETDATE SYSDATE CLOCK_TIMESTAMP CURDATE TODAY", "use NOW() or CURRENT_DATE"),
        (
            "DATE TIME TIMESTAMP STRING INT BIGINT FLOAT DOUBLE DECIMAL BOOLEAN BINARY TO_NUMBER "
                + "TO_BINARY CONVERT",
            "use CAST(value AS type)"
        ),
        ("ISNULL ISNOTNULL", "use IS NULL or IS NOT NULL"),
        ("IFF IIF NVL2 NANVL ELT", "use IF or CASE"),
        ("CHAR", "use CHR"),
        ("UNICODE", "use ASCII"),
        ("TO_HEX", "use HEX"),
        ("BIT_LENGTH", "use 8 * OCTET_LENGTH(value)"),
        ("SPACE", "use REPEAT(' ', n)"),
        ("PRINTF FORMAT FORMAT_STRING FORMAT_NUMBER", "use CONCAT with CAST and ROUND"),
        ("REGEXP_MATCH REGEXP_MATCHES", "use REGEXP, REGEXP_EXTRACT or REGEXP_EXTRACT_ALL"),
        ("HASH XXHASH64 CRC32 DIGEST", "use HASH_CODE, MD5 or SHA256"),
        ("MONOTONICALLY_INCREASING_ID", "use UUID() or ROW_NUMBER()"),
        ("PMOD", "use MOD(MOD(a, b) + b, b)"),
        ("DIV", "use /, which truncates for integers"),
        ("TRY_DIVIDE", "use a / NULLIF(b, 0)"),
        ("LOG1P", "use LN(1 + a)"),
        ("SIND COSD TAND COTD", "convert the angle with RADIANS"),
        ("ASIND ACOSD ATAND ATAN2D", "convert the result with DEGREES"),
        ("COUNT_DISTINCT COUNTDISTINCT", "use COUNT(DISTINCT value)"),
        ("COLLECT", "use ARRAY_AGG, or COUNT(*) with GROUP BY"),
        ("PERCENTILE_DISC", "use PERCENTILE_CONT or PERCENTILE_APPROX"),
        ("STD", "use STDDEV"),
        ("JSON_AGG JSONB_AGG", "use JSON_ARRAYAGG"),
        ("GROUP_CONCAT", "use LISTAGG"),
        ("FIRST LAST", "use FIRST_VALUE or LAST_VALUE"),
        ("ARG_MAX ARG_MIN", "use MAX_BY or MIN_BY"),
        ("COLLECT LIST", "use ARRAY_AGG"),
        ("JSON_OBJECT_AGG JSONB_OBJECT_AGG", "use JSON_OBJECTAGG(key VALUE value)"),
        ("PERCENTILE_DISC QUANTILE QUANTILE_CONT QUANTILE_DISC", "use PERCENTILE"),
        (
            "BIT_AND BIT_OR BIT_XOR CORR COVAR_POP COVAR_SAMP KURTOSIS MODE SKEWNESS REGR_AVGX "
                + "REGR_AVGY REGR_COUNT REGR_INTERCEPT REGR_R2 REGR_SLOPE REGR_SXX REGR_SXY "
                + "REGR_SYY",
            "write it as a Python aggregate function"
        ),
    ]

    /// Functions of those systems that have no close equivalent.
    private static let others = """
        ACOSH AES_DECRYPT AES_ENCRYPT ARRAY_DIMS ARRAY_FILL ARRAY_INSERT ARRAY_POSITIONS \
        ARRAY_REPEAT ARRAY_REPLACE ARRAYS_ZIP ASINH ASSERT_TRUE ATANH BIT_COUNT BIT_GET BITNOT \
        BROUND CONV CSC CURRENT_CATALOG CURRENT_DATABASE CURRENT_SCHEMA CURRENT_TIMEZONE \
        CURRENT_USER EXPM1 FACTORIAL FIND_IN_SET GCD HYPOT INPUT_FILE_NAME JSON_OBJECT_KEYS LCM \
        LEVENSHTEIN MAKE_INTERVAL MAKE_TIME MAKE_TIMESTAMP MAP_FROM_ENTRIES MASK NEXT_DAY \
        RAISE_ERROR RANDN RINT SEC SENTENCES SHIFTLEFT SHIFTRIGHT SHUFFLE SOUNDEX STACK TO_CSV \
        TRY_ADD TRY_AVG TRY_MULTIPLY TRY_SUBTRACT TRY_SUM UNIX_DATE WIDTH_BUCKET XPATH
        """

    /// The advice for each name.
    package static let advice: [String: String] = {
        let all = replacements + [(others, "write it as a Python function")]
        let pairs = all.flatMap { names, advice in
            names.split(separator: " ").map { (String($0), advice) }
        }
        return Dictionary(pairs) { first, _ in first }
    }()

    /// - Parameter known: the functions that the script can call.
    static func error(for name: Identifier, among known: [String]) -> ScriptError {
        let wanted = name.text.uppercased()
        if let advice = advice[wanted] {
            return ScriptError(
                "the function \(wanted) is not supported; \(advice)", at: name.position)
        }
        let near = known.filter {
            isTypingError(Array(wanted.utf8), of: Array($0.uppercased().utf8))
        }
        let fix =
            near.max { $0.count < $1.count }.map { "did you mean '\($0)'?" }
            ?? "see the function reference, or declare a Python function with CREATE FUNCTION"
        return ScriptError("unknown function '\(name.text)'; \(fix)", at: name.position)
    }

    /// Whether the names differ by underscores, by two swapped letters or by one letter. Among
    /// short names, one letter is more often another function, as in `MD4` and `MD5`.
    static func isTypingError(_ typed: [UInt8], of name: [UInt8]) -> Bool {
        if typed.filter({ $0 != 95 }) == name.filter({ $0 != 95 }) { return true }
        let start = zip(typed, name).prefix { $0 == $1 }.count
        let left = typed[start...]
        let right = name[start...]
        if left.count > 1, left.prefix(2).reversed() + left.dropFirst(2) == Array(right) {
            return true
        }
        guard max(typed.count, name.count) >= 5 else { return false }
        return left.dropFirst() == right || left == right.dropFirst()
            || left.dropFirst() == right.dropFirst()
    }
}
