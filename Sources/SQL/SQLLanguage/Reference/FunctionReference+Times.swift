// The reference entries for dates and times.
extension FunctionReference {
    /// Dates and timestamps.
    ///
    /// Functions read a TIMESTAMP_LTZ in the zone `table.local-time-zone`. A local time that occurs
    /// twice means its first occurrence, and a skipped one moves forward by the gap. Years range
    /// from 0000 to 9999. A zone is an IANA name such as `Europe/Berlin`, or an offset such as
    /// `+08:00` or `GMT+08:00`. An unknown zone is an error.
    ///
    /// The units are `MILLENNIUM`, `CENTURY`, `DECADE`, `YEAR`, `QUARTER`, `MONTH`, `WEEK`, `DAY`,
    /// `HOUR`, `MINUTE`, `SECOND`, `MILLISECOND` and `MICROSECOND`. A string argument is read as a
    /// timestamp.
    ///
    /// A format has these fields of Java's `DateTimeFormatter`. Put other letters in single quotes,
    /// as in `'yyyy-MM-dd''T''HH:mm'`.
    ///
    /// | Field | Meaning |
    /// | --- | --- |
    /// | `yyyy`, `yy` | Year |
    /// | `MM`, `M`, `MMM`, `MMMM` | Month: `01`, `1`, `Jan`, `January`. Both names are read. |
    /// | `dd`, `d`, `DDD` | Day of the month; of the year |
    /// | `EEE`, `EEEE` | `Mon`, `Monday` |
    /// | `ww`, `w` | Week, only written. It starts on Sunday, and week 1 contains January 1. |
    /// | `YYYY`, `YY` | The year of that week, only written |
    /// | `HH`, `H` | Hour, 0–23 |
    /// | `hh`, `h`, `a` | Hour, 1–12; AM or PM |
    /// | `mm`, `ss`, `SSS` | Minute, second, fraction |
    /// | `XXX`, `Z` | UTC offset: `+01:00`, `+0100` |
    ///
    /// `[` and `]` enclose an optional section, as in `'yyyy/MM/dd HH:mm[:ss]'`, and also match
    /// brackets in the text. `DATE_FORMAT` writes the section without its brackets, and
    /// `FROM_UNIXTIME` with them. As in Flink, the functions read a format in two ways:
    ///
    /// - `TO_TIMESTAMP` and `TO_TIMESTAMP_LTZ` match the whole text. Other text is read if it is a
    ///   standard timestamp, and otherwise gives NULL. `yy` is from 2000 to 2099.
    /// - `TO_DATE` and `UNIX_TIMESTAMP` ignore text after the format's end, unless it adds digits
    ///   to the last field. Other text gives NULL. `yy` is from 80 years ago to 19 years ahead, or
    ///   has four digits.
    ///
    /// The first text that gives NULL because of its format causes a warning. So does a letter that
    /// probably has the wrong case, as in `'yyyy-mm-dd'`. For a `strftime` format such as
    /// `'%Y-%m-%d'`, the error or warning gives the equivalent format.
    static let times: [Entry] = [
        Entry(
            "NOW()", "The time at which the row's batch is processed, as TIMESTAMP_LTZ(3).",
            example: "TYPEOF(NOW())", result: "TIMESTAMP_LTZ(3)"),
        Entry(
            "LOCALTIMESTAMP", "`NOW()` as TIMESTAMP(3).",
            example: "TYPEOF(LOCALTIMESTAMP)", result: "TIMESTAMP(3)"),
        Entry(
            "CURRENT_DATE", "`NOW()` as DATE.",
            example: "TYPEOF(CURRENT_DATE)", result: "DATE"),
        Entry(
            "CURRENT_TIME", "`NOW()` as TIME(0). Also `LOCALTIME`.",
            example: "TYPEOF(CURRENT_TIME)", result: "TIME(0)"),
        Entry(
            "t + interval",
            "Also `-`. A day that the new month lacks becomes its last day. A TIME wraps around "
                + "at midnight.",
            example: "DATE '2024-01-31' + INTERVAL '1' MONTH", result: "2024-02-29"),
        Entry(
            "date + time", "A TIMESTAMP.",
            example: "DATE '2024-01-31' + TIME '14:30:00'", result: "2024-01-31 14:30:00"),
        Entry(
            "interval * n", "Also `interval / n` and `interval + interval`.",
            example: "INTERVAL '1' HOUR * 1.5 = INTERVAL '90' MINUTE", result: "true"),
        Entry(
            "TIMESTAMPADD(unit, n, t)", "Adds `n` units.",
            example: "TIMESTAMPADD(WEEK, 1, DATE '2024-01-31')", result: "2024-02-07"),
        Entry(
            "TIMESTAMPDIFF(unit, start, end)",
            "The number of whole units: INT, or BIGINT for units below a second.",
            example: "TIMESTAMPDIFF(HOUR, '2024-01-01', '2024-01-03')", result: "48"),
        Entry(
            "DATE_ADD(date, days)", "A later DATE. With an interval, it is the same as `+`.",
            example: "DATE_ADD('2024-01-31', 1)", result: "2024-02-01"),
        Entry(
            "DATE_SUB(date, days)", "An earlier DATE. With an interval, it is the same as `-`.",
            example: "DATE_SUB('2024-03-01', 1)", result: "2024-02-29"),
        Entry(
            "ADD_MONTHS(date, n)", "The DATE `n` months later.",
            example: "ADD_MONTHS('2024-01-31', 3)", result: "2024-04-30"),
        Entry(
            "DATEDIFF(end, start)", "The days between two dates. Times of day are ignored.",
            example: "DATEDIFF('2024-03-01', '2024-02-01')", result: "29"),
        Entry(
            "LAST_DAY(date)", "The last day of the month.",
            example: "LAST_DAY('2024-02-10')", result: "2024-02-29"),
        Entry(
            "MAKE_DATE(year, month, day)", "A DATE. An invalid date is an error.",
            example: "MAKE_DATE(2024, 2, 29)", result: "2024-02-29"),
        Entry(
            "(start, end) OVERLAPS (start, end)",
            "Whether two periods, including their ends, share a time. An end can be an interval.",
            example: "(DATE '2024-01-01', INTERVAL '9' DAY) OVERLAPS ('2024-01-10', '2024-02-01')",
            result: "true"),
        Entry(
            "EXTRACT(unit FROM t)",
            "A field of a time or an interval, as BIGINT. Also `DOW` (Sunday is 1), `ISODOW` "
                + "(Monday is 1), `DOY`, `ISOYEAR`, `NANOSECOND` and `EPOCH`.",
            example: "EXTRACT(HOUR FROM INTERVAL '26' HOUR)", result: "2"),
        Entry("YEAR(t)", "The year.", example: "YEAR('2024-05-15')", result: "2024"),
        Entry("QUARTER(t)", "The quarter, from 1.", example: "QUARTER('2024-05-15')", result: "2"),
        Entry("MONTH(t)", "The month, from 1.", example: "MONTH('2024-05-15')", result: "5"),
        Entry("WEEK(t)", "The ISO week.", example: "WEEK('2024-05-15')", result: "20"),
        Entry(
            "WEEKOFYEAR(t)", "The same as `WEEK`.",
            example: "WEEKOFYEAR('2021-01-01')", result: "53"),
        Entry("DAY(t)", "The day of the month.", example: "DAY('2024-05-15')", result: "15"),
        Entry(
            "DAYOFMONTH(t)", "The same as `DAY`.",
            example: "DAYOFMONTH('2024-05-15')", result: "15"),
        Entry(
            "DAYOFYEAR(t)", "The day of the year, from 1.",
            example: "DAYOFYEAR('2024-02-01')", result: "32"),
        Entry(
            "DAYOFWEEK(t)", "The day of the week; Sunday is 1.",
            example: "DAYOFWEEK('2024-05-15')", result: "4"),
        Entry("HOUR(t)", "The hour, from 0 to 23.", example: "HOUR(TIME '14:30:05')", result: "14"),
        Entry("MINUTE(t)", "The minute.", example: "MINUTE(TIME '14:30:05')", result: "30"),
        Entry("SECOND(t)", "The whole second.", example: "SECOND(TIME '14:30:05')", result: "5"),
        Entry(
            "FLOOR(t TO unit)", "Rounds down to the start of a unit. A week starts on **Sunday**.",
            example: "FLOOR(DATE '2024-05-15' TO WEEK)", result: "2024-05-12"),
        Entry(
            "CEIL(t TO unit)", "Rounds up to the start of a unit.",
            example: "CEIL(DATE '2024-05-15' TO MONTH)", result: "2024-06-01"),
        Entry(
            "DATE_TRUNC('unit', t)",
            "Like `FLOOR`, but gives a timestamp, and a week starts on **Monday**.",
            example: "DATE_TRUNC('week', DATE '2024-05-15')", result: "2024-05-13 00:00:00"),
        Entry(
            "DATE_FORMAT(t, format)", "A string.",
            example: "DATE_FORMAT(DATE '2024-05-15', 'd MMM yyyy')", result: "15 May 2024"),
        Entry(
            "TO_DATE(s[, format])", "A DATE; NULL for invalid text. Also takes a timestamp.",
            example: "TO_DATE('15/05/2024', 'dd/MM/yyyy')", result: "2024-05-15"),
        Entry(
            "TO_TIMESTAMP(s[, format])", "A TIMESTAMP(3); NULL for invalid text.",
            example: "TO_TIMESTAMP('2024-05-15T14:30:00')", result: "2024-05-15 14:30:00"),
        Entry(
            "TO_TIMESTAMP_LTZ(s[, format])", "A TIMESTAMP_LTZ(3); NULL for invalid text.",
            example: "HOUR(TO_TIMESTAMP_LTZ('2024-05-15 14:30:00+02:00'))", result: "12"),
        Entry(
            "TO_TIMESTAMP_LTZ(n[, precision])",
            "From seconds (0), milliseconds (3, the default), microseconds (6) or nanoseconds "
                + "(9) since 1970. NULL, with a warning, outside the years 0000 to 9999.",
            example: "TO_TIMESTAMP_LTZ(60, 0)", result: "1970-01-01 00:01:00Z"),
        Entry(
            "TIMESTAMP_SECONDS(n)", "`TO_TIMESTAMP_LTZ(n, 0)`.",
            example: "SECOND(TIMESTAMP_SECONDS(2))", result: "2"),
        Entry(
            "TIMESTAMP_MILLIS(n)", "`TO_TIMESTAMP_LTZ(n, 3)`.",
            example: "SECOND(TIMESTAMP_MILLIS(2000))", result: "2"),
        Entry(
            "TIMESTAMP_MICROS(n)", "`TO_TIMESTAMP_LTZ(n, 6)`.",
            example: "SECOND(TIMESTAMP_MICROS(2000000))", result: "2"),
        Entry(
            "FROM_UNIXTIME(seconds[, format])",
            "A string; the default format is `yyyy-MM-dd HH:mm:ss`.",
            example: "FROM_UNIXTIME(86400)", result: "1970-01-02 00:00:00"),
        Entry(
            "UNIX_TIMESTAMP([s[, format]])",
            "The seconds since 1970 of text, of a timestamp, or of now. NULL for invalid text.",
            example: "UNIX_TIMESTAMP('1970-01-02 00:00:00')", result: "86400"),
        Entry(
            "UNIX_SECONDS(t)", "The seconds since 1970.",
            example: "UNIX_SECONDS('1970-01-01 00:00:01.5')", result: "1"),
        Entry(
            "UNIX_MILLIS(t)", "The milliseconds since 1970.",
            example: "UNIX_MILLIS('1970-01-01 00:00:01.5')", result: "1500"),
        Entry(
            "UNIX_MICROS(t)", "The microseconds since 1970.",
            example: "UNIX_MICROS('1970-01-01 00:00:01.5')", result: "1500000"),
        Entry(
            "CONVERT_TZ(t, from, to)",
            "Converts a local time to another zone. A string gives a string in whole seconds, or "
                + "NULL if it is invalid. A TIMESTAMP_LTZ or text with an offset is an instant, so "
                + "`from` does not apply.",
            example: "CONVERT_TZ('2024-05-15 12:00:00', 'UTC', 'GMT+08:00')",
            result: "2024-05-15 20:00:00"),
        Entry(
            "FROM_UTC_TIMESTAMP(t, zone)",
            "The local time in a zone for a UTC time or an instant.",
            example: "FROM_UTC_TIMESTAMP('2024-05-15 12:00:00', 'Europe/Berlin')",
            result: "2024-05-15 14:00:00"),
        Entry(
            "TO_UTC_TIMESTAMP(t, zone)",
            "The UTC time for a local time in a zone, or for an instant.",
            example: "TO_UTC_TIMESTAMP('2024-01-15 12:00:00', 'Europe/Berlin')",
            result: "2024-01-15 11:00:00"),
    ]
}
