"""The edge values of each kind of argument, as SQL. The first value of a kind is an ordinary one."""


def strings(*texts):
    return ["'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'" for text in texts] + ["''", "string(NULL)"]


def typed(name, *values):
    return [f"cast({value} AS {name})" for value in (*values, "NULL")]


def table(*values):
    rows = ", ".join(f"({index}, {x}, {y})" for index, (x, y) in enumerate(zip(values, reversed(values), strict=True)))
    return f"VALUES {rows} t(i, x, y)"


INT_MAX = "2147483647"
INT_MIN = "-2147483648"
LONG_MAX = "9223372036854775807L"
LONG_MIN = "-9223372036854775808L"
DECIMAL_MAX = "9" * 38
NAN = "double('NaN')"
INFINITY = "double('Infinity')"

INTS = ["2", "0", "1", "-1", "-3", "64", INT_MAX, INT_MIN, "int(NULL)"]
LONGS = ["3L", "0L", "-1L", "1700000000000L", LONG_MAX, LONG_MIN, "bigint(NULL)"]
WHOLES = [*INTS, *LONGS, "127Y", "-128Y", "-32768S"]
DOUBLES = ["2.5D", "0D", "-0.0D", "1D", "-1D", "-0.5D", "1e-300D", "1e19D", "1.7976931348623157e308D", NAN, INFINITY,
           "double('-Infinity')", "double(NULL)"]
DECIMALS = ["12.345", "0.00", "-0.5", DECIMAL_MAX, "-0." + "6" * 38, "0.000000001", "decimal(NULL)"]
NUMBERS = [*WHOLES, *DOUBLES, *DECIMALS, "0.1F", "-3.4e38F", "NULL"]

TEXTS = strings("ab,c ab", "a", "ab", ",", " ", " A:b\t", "ßİé😀", "'\\\"")
BINARIES = ["X'616263'", "X''", "X'00'", "X'FF80'", "binary(NULL)"]

DATES = ["DATE'2024-02-29'", "DATE'1970-01-01'", "DATE'1582-10-10'", "DATE'0001-01-01'", "DATE'9999-12-31'", "DATE'-0044-03-15'",
         "DATE'55840-07-31'", f"date_from_unix_date({INT_MAX})", f"date_from_unix_date({INT_MIN})", "date(NULL)"]
TIMESTAMPS = ["TIMESTAMP'2024-03-10 03:30:00.5'", "TIMESTAMP'2024-11-03 09:30:00Z'", "timestamp_micros(-1)",
              "TIMESTAMP'0000-01-01 00:00:00'", "TIMESTAMP'9999-12-31 23:59:59.999999'", "timestamp_seconds(1699990000000)",
              f"timestamp_micros({LONG_MAX})", f"timestamp_micros({LONG_MIN})", "timestamp(NULL)"]
TIMES = [*TIMESTAMPS, *DATES, "TIMESTAMP_NTZ'2024-03-10 02:30:00'", "TIMESTAMP_NTZ'-20000-01-31 23:00:00'"]
DAYS = ["INTERVAL '1 02:03:04.5' DAY TO SECOND", "INTERVAL 0 DAY", "INTERVAL -1 DAY", "INTERVAL '-0.000001' SECOND",
        "make_dt_interval(106751991, 4, 0, 54.775807)", "make_dt_interval(-106751991, -4, 0, -54.775808)", *typed("INTERVAL DAY")]
MONTHS = ["INTERVAL 13 MONTH", "INTERVAL 0 MONTH", "INTERVAL -1 YEAR", f"make_ym_interval(0, {INT_MAX})",
          f"make_ym_interval(0, {INT_MIN})", *typed("INTERVAL MONTH")]

INT_ARRAYS = ["array(3, 1, 2)", "array(2, NULL, 2)", f"array({INT_MIN}, {INT_MAX})",
              *typed("array<int>", "array()", "array(NULL)")]
DOUBLE_ARRAYS = ["array(2.5D, 0D)", f"array({NAN}, 1D, {NAN}, {INFINITY}, NULL)"]
TEXT_ARRAYS = ["array('b', 'a')", "array('', NULL, 'é', '')", *typed("array<string>", "array()", "array(NULL)")]
STRUCT_ARRAYS = ["array(struct(2, 'a'), struct(1, 'b'))", "array(struct(1, 'a'), NULL)", "array(struct(1, 'a'), struct(1, 'a'))",
                 "array(struct(int(NULL), 'a'))", *typed("array<struct<a: int, b: string>>", "array()")]
MAPS = ["map(2, 'a', 1, NULL)", f"map(0, '', {INT_MIN}, 'b')", *typed("map<int, string>", "map()")]

WHOLE_TABLES = [table("3", "NULL", "-1", "0", "3", "8"), table("1") + " WHERE i < 0", table("int(NULL)"), table("5"),
                table("2", "2", "2"), table(LONG_MAX, LONG_MAX, "1L"), table(INT_MIN, INT_MAX, "0")]
NUMBER_TABLES = [*WHOLE_TABLES, table("1D", NAN, "-2D"), table(INFINITY, "0D", "1D"), table("1e308D", "1.5e308D"),
                 table("0.05", "-1.25", "7.00"), table(DECIMAL_MAX, DECIMAL_MAX)]
TEXT_TABLES = [table("'b'", "NULL", "''", "'é'", "'b'"), table("string(NULL)")]
INTERVAL_TABLES = [table(*DAYS[:4]), table(MONTHS[3], MONTHS[3])]

VALUES = {
    "any": [*NUMBERS, *TEXTS, *BINARIES, *TIMES, *DAYS, *MONTHS, *INT_ARRAYS[:2], MAPS[0], "true"],
    "bool": ["true", "false", "boolean(NULL)"],
    "int": INTS,
    "long": LONGS,
    "whole": WHOLES,
    "double": DOUBLES,
    "decimal": DECIMALS,
    "number": NUMBERS,
    # Spark's time and memory grow with these two.
    "size": ["3", "0", "1", "-1", "-5", "20", INT_MIN, "int(NULL)"],
    "places": ["1", "0", "-1", "2", "-19", "40", "-40", "int(NULL)"],
    "radix": ["10", "2", "36", "-16", "0", "1", "37", INT_MIN, "int(NULL)"],
    "fraction": ["0.5", "0", "1", "array(1, 0.25, 0)", "-1", "double(NULL)"],

    "text": TEXTS,
    "binary": BINARIES,
    "numeral": strings("12", "0", "-0", "-1", " +7 ", "1.5", ".", "-", "1e3", "1e400", "2147483648", "-9223372036854775808",
                       "9" * 40, "NaN", "-inf", "true", "1,234"),
    "numberformat": strings("999", "0", "S9,999.99", "$00.0MI", "9PR", ".9", "9" * 38),
    "wholeformat": strings("%d", "%,d", "%+05d", "%x", "%o", "%-4d|", "%b", "%2$d", "%", "%%"),
    "realformat": strings("%f", "%.0f", "%,.2f", "%+010.1f", "%e", "%5s"),
    "textformat": strings("%5s", "%.1s", "%.0s", "%S", "%-9s|", "%1$s%1$s", "%s%s"),
    "encoded": strings("4142", "A", "YQ==", "YQ=", "=", "YQ==YQ==", "a b+", "%", "%FF", "é"),
    "encoding": strings("hex", "base64", "UTF-8"),
    "charset": strings("UTF-8", "us-ascii", "ISO-8859-1", "UTF-16", "UTF-16LE", "UTF-16BE"),
    "like": strings("a%", "%", "_", "%%_b", "\\", "\\a", "\\%", "____"),
    "regex": strings("(a)(x)?", ",", "a*", "^", "$", ".", "|", "\\b", "("),
    "replacement": strings("x", "$0$0", "$2", "$", "\\"),
    "url": strings("http://u@h.org:1/p?a=1&ab=#f", "http://", "/", "?a", "a:b", "http://[::1]", "a b"),
    "urlpart": strings("HOST", "PATH", "QUERY", "REF", "PROTOCOL", "FILE", "AUTHORITY", "USERINFO"),
    "json": strings('{"a":1}', "{}", "[]", "null", "1", "{", " ", '{"a":null,"":2}', '{"a":1,"a":2}', '{"a":[1,[],{}]}',
                    '[{"a":""},null]', '{"a":1e400}', '{"a":-0.0}'),
    "path": strings("$.a", "$", "$.", "$[0]", "$[*].a", "$.a[-1]", "$.a[2147483648]", "$.a[*]"),
    "schema": strings("a int", "a long", "a double", "a string", "a boolean", "a decimal(5, 2)"),
    "timeschema": ["'a timestamp'", "'a date'", "'a timestamp_ntz'"],

    "date": DATES,
    "timestamp": TIMESTAMPS,
    "time": TIMES,
    "near": ["DATE'2024-03-01'", "DATE'2024-01-31'", "DATE'2024-04-30'", "TIMESTAMP'2024-03-09 02:30:00'", "date(NULL)"],
    "step": ["INTERVAL 1 DAY", "INTERVAL -1 MONTH", "INTERVAL 1 MONTH", *DAYS[:3], *DAYS[4:], *MONTHS[1:]],
    "days": DAYS,
    "months": MONTHS,
    "interval": [*DAYS, *MONTHS],
    "year": ["2024", "0", "-1", "10000", "294248", "5881581", INT_MAX, INT_MIN, "int(NULL)"],
    "seconds": ["1.5", "0", "-1", "59.999999", "60", "60.5", "9999999999.999999", "int(NULL)"],
    "timetext": strings("2024-02-29", "2023-02-29", "2024", "0000-01-01", "10000-01-01", "+10000-01-01", "-0001-12-31",
                        "+2024-01-01", "5881580-07-11", "5881580-07-12", "+294247-01-10T04:00:54.775807Z", "+294248-01-01",
                        "2024-03-10 02:30:00", "2024-01-01 24:00:00", "1969-12-31 23:59:59.9999999-18:00", "0"),
    "pattern": strings("yyyy-MM-dd", "y-M-d", "yy", "yyyyy", "yyyy G", "yyyy-MM-dd HH:mm:ss", "D E Q a h SSSSSS", "XXXXX", "'"),
    "zone": strings("Asia/Kolkata", "UTC", "America/New_York", "+18:00", "-18:00", "+19:00"),
    "unit": "MONTH YEAR QUARTER WEEK DAY HOUR MINUTE SECOND MILLISECOND MICROSECOND".split(),
    "field": "DAY YEAR YEAROFWEEK MONTH WEEK DOW_ISO DOY HOUR MINUTE SECOND".split(),
    "weekday": strings("Mon", "th", "SUNDAY", " mo"),
    "duration": strings("1 hour", "0 seconds", "-1 hour", "1 microsecond", "1000000 days"),

    "ints": INT_ARRAYS,
    "doubles": DOUBLE_ARRAYS,
    "texts": TEXT_ARRAYS,
    "structs": STRUCT_ARRAYS,
    "array": [*INT_ARRAYS, *DOUBLE_ARRAYS, *TEXT_ARRAYS, *STRUCT_ARRAYS, "array()"],
    "map": MAPS,

    "wholes": WHOLE_TABLES,
    "numbers": NUMBER_TABLES,
    "strings": TEXT_TABLES,
    "intervals": INTERVAL_TABLES,
    "rows": [*NUMBER_TABLES, *TEXT_TABLES, table(*DATES), table(*TIMESTAMPS)],
    "frame": ["1 PRECEDING AND 1 FOLLOWING", "0 PRECEDING AND 0 FOLLOWING", "3 PRECEDING AND 2 PRECEDING",
              "1000000 FOLLOWING AND UNBOUNDED FOLLOWING"],
}
