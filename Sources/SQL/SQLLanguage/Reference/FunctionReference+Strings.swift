// The reference entries for strings, patterns, hashes and JSON.
extension FunctionReference {
    /// Strings.
    ///
    /// Positions start at 1. Positions and lengths count Unicode code points.
    ///
    /// A computed string or nested value can have up to 256 MiB, and those of one row 1 GiB in one
    /// operator. A row that exceeds a limit is a bad record.
    static let strings: [Entry] = [
        Entry(
            "CONCAT(a, …)", "The joined strings. Also `a || b`. Use `CAST` for other types.",
            example: "CONCAT('mill', 'race')", result: "millrace"),
        Entry(
            "CONCAT_WS(separator, a, …)", "Joins the strings and array elements that are not NULL.",
            example: "CONCAT_WS('-', 'a', NULL, 'b')", result: "a-b"),
        Entry(
            "CHAR_LENGTH(s)", "The number of characters.",
            example: "CHAR_LENGTH('café')", result: "4"),
        Entry(
            "OCTET_LENGTH(s)", "The number of bytes of a STRING or BYTES.",
            example: "OCTET_LENGTH('café')", result: "5"),
        Entry(
            "UPPER(s)", "Unicode upper case, without a locale.",
            example: "UPPER('café')", result: "CAFÉ"),
        Entry(
            "LOWER(s)", "Unicode lower case, without a locale.",
            example: "LOWER('CAFÉ')", result: "café"),
        Entry(
            "INITCAP(s)", "Capitalizes each sequence of letters and digits.",
            example: "INITCAP('new YORK')", result: "New York"),
        Entry(
            "SUBSTRING(s FROM start [FOR length])",
            "Commas can replace the keywords. A negative start counts from the end. A negative "
                + "length gives NULL.",
            example: "SUBSTRING('millrace', 5, 2)", result: "ra"),
        Entry(
            "LEFT(s, n)", "The first `n` characters.",
            example: "LEFT('millrace', 4)", result: "mill"),
        Entry(
            "RIGHT(s, n)", "The last `n` characters.",
            example: "RIGHT('millrace', 4)", result: "race"),
        Entry(
            "POSITION(part IN s [FROM start])",
            "The first position of `part`, or 0. Commas can replace the keywords.",
            example: "POSITION('an' IN 'banana')", result: "2"),
        Entry(
            "INSTR(s, part[, start[, n]])",
            "The position of the `n`th occurrence, or 0. A negative start searches backward from "
                + "the end.",
            example: "INSTR('banana', 'an', 1, 2)", result: "4"),
        Entry(
            "CONTAINS(s, part)", "Whether `s` contains `part`.",
            example: "CONTAINS('banana', 'nan')", result: "true"),
        Entry(
            "STARTSWITH(s, prefix)", "Whether `s` starts with `prefix`.",
            example: "STARTSWITH('banana', 'ba')", result: "true"),
        Entry(
            "ENDSWITH(s, suffix)", "Whether `s` ends with `suffix`.",
            example: "ENDSWITH('banana', 'ba')", result: "false"),
        Entry(
            "REPLACE(s, old, new)", "Replaces every occurrence.",
            example: "REPLACE('a-b-c', '-', '+')", result: "a+b+c"),
        Entry(
            "TRANSLATE(s, old, new)",
            "Replaces each character of `old` with the one at its position in `new`, or removes "
                + "it.",
            example: "TRANSLATE('1,5 m', ', ', '.')", result: "1.5m"),
        Entry(
            "OVERLAY(s PLACING new FROM start [FOR length])",
            "Replaces `length` characters; the default is the length of `new`. A start outside "
                + "`s` changes nothing.",
            example: "OVERLAY('abcde' PLACING 'XY' FROM 2)", result: "aXYde"),
        Entry(
            "TRIM([[BOTH | LEADING | TRAILING] [characters] FROM] s)",
            "Removes any of the characters; the default is a space.",
            example: "TRIM(LEADING '0' FROM '0070')", result: "70"),
        Entry(
            "BTRIM(s[, characters])", "Trims both ends.",
            example: "BTRIM('[a]', '[]')", result: "a"),
        Entry(
            "LTRIM(s[, characters])", "Trims the start.",
            example: "LTRIM('--a-', '-')", result: "a-"),
        Entry(
            "RTRIM(s[, characters])", "Trims the end.",
            example: "RTRIM('-a--', '-')", result: "-a"),
        Entry(
            "LPAD(s, length[, pad])",
            "Pads the start, by default with spaces, or truncates. NULL for a negative length or "
                + "an empty `pad`.",
            example: "LPAD('7', 3, '0')", result: "007"),
        Entry(
            "RPAD(s, length[, pad])", "Like `LPAD`, but pads the end.",
            example: "RPAD('7', 3, '0')", result: "700"),
        Entry("REPEAT(s, n)", "`s`, `n` times.", example: "REPEAT('ab', 3)", result: "ababab"),
        Entry(
            "REVERSE(s)", "Reverses a string or an array.",
            example: "REVERSE('abc')", result: "cba"),
        Entry(
            "SPLIT(s, separator)",
            "An array of the parts. The separator is literal, unlike in Spark. An empty one "
                + "gives the characters.",
            example: "SPLIT('a.b', '.')", result: #"["a","b"]"#),
        Entry(
            "SPLIT_INDEX(s, separator, index)",
            "One part, **counted from 0**; NULL if there is none.",
            example: "SPLIT_INDEX('a.b.c', '.', 1)", result: "b"),
        Entry(
            "SPLIT_PART(s, separator, n)",
            "One part, counted from 1, or from the end if `n` is negative; empty if there is none.",
            example: "SPLIT_PART('a.b.c', '.', -1)", result: "c"),
        Entry(
            "SUBSTRING_INDEX(s, separator, n)",
            "The first `n` parts, or the last ones if `n` is negative.",
            example: "SUBSTRING_INDEX('a.b.c', '.', 2)", result: "a.b"),
        Entry(
            "ASCII(s)", "The code point of the first character; 0 for an empty string.",
            example: "ASCII('A')", result: "65"),
        Entry(
            "CHR(n)",
            "The character with the code point `n` modulo 256; empty if `n` is negative.",
            example: "CHR(65)", result: "A"),
        Entry(
            "IS_ALPHA(s)", "Whether `s` is one or more letters. FALSE for NULL.",
            example: "IS_ALPHA('abc')", result: "true"),
        Entry(
            "IS_DIGIT(s)", "Whether `s` is one or more digits. FALSE for NULL.",
            example: "IS_DIGIT('-1')", result: "false"),
        Entry(
            "IS_DECIMAL(s)", "Whether `s` converts to DOUBLE. FALSE for NULL.",
            example: "IS_DECIMAL('-1.5')", result: "true"),
        Entry(
            "PARSE_URL(url, part[, key])",
            "The `PROTOCOL`, `AUTHORITY`, `USERINFO`, `HOST`, `FILE`, `PATH`, `QUERY` or `REF` "
                + "of an absolute URL, or one key of its query, not decoded. NULL if there is "
                + "none.",
            example: "PARSE_URL('https://example.com/?q=1', 'QUERY', 'q')", result: "1"),
        Entry(
            "URL_ENCODE(s)", "Encodes a value for a URL's query.",
            example: "URL_ENCODE('a b&c')", result: "a+b%26c"),
        Entry(
            "URL_DECODE(s)", "Reverses `URL_ENCODE`. NULL if `%` lacks its two digits.",
            example: "URL_DECODE('a+b%26c')", result: "a b&c"),
    ]

    /// Patterns.
    ///
    /// Regular expressions have RE2's syntax, without backreferences, lookaround or nested classes
    /// such as `[a-z&&[^x]]`. An invalid literal pattern is a script error. An invalid computed
    /// pattern makes the row a bad record, except that it matches nothing in `REGEXP`,
    /// `REGEXP_SUBSTR`, `REGEXP_EXTRACT` and `REGEXP_REPLACE`.
    ///
    /// Unlike in Spark, a backslash in a string literal is not doubled: write `'\d+'`. These
    /// constants cause a warning: a pattern such as `'\\d+'`, a `$1` or `\1` in the replacement of
    /// `REGEXP_REPLACE`, and a separator such as `'|'` or `'.'`, which matches at every position.
    static let patterns: [Entry] = [
        Entry(
            "s [NOT] LIKE pattern [ESCAPE 'c']",
            "`%` matches any text and `_` one character. There is no default escape character.",
            example: "'millrace' LIKE 'm_ll%'", result: "true"),
        Entry(
            "s [NOT] ILIKE pattern [ESCAPE 'c']", "Like `LIKE`, but ignores letter case.",
            example: "'Millrace' ILIKE 'MILL%'", result: "true"),
        Entry(
            "s [NOT] SIMILAR TO pattern [ESCAPE 'c']",
            "Like `LIKE`, with `|`, `*`, `+`, `?`, `{m,n}`, `(…)`, `[…]` and `.` as in a regular "
                + "expression.",
            example: "'404' SIMILAR TO '4[0-9]{2}'", result: "true"),
        Entry(
            "REGEXP(s, pattern)", "Whether any part of `s` matches. Also `s RLIKE 'pattern'`.",
            example: #"REGEXP('a12', '\d+')"#, result: "true"),
        Entry(
            "REGEXP_COUNT(s, pattern)", "The number of matches.",
            example: #"REGEXP_COUNT('a1b22', '\d+')"#, result: "2"),
        Entry(
            "REGEXP_INSTR(s, pattern)", "The position of the first match, or 0.",
            example: #"REGEXP_INSTR('ab12', '\d')"#, result: "3"),
        Entry(
            "REGEXP_SUBSTR(s, pattern)", "The first match, or NULL.",
            example: #"REGEXP_SUBSTR('ab12', '\d+')"#, result: "12"),
        Entry(
            "REGEXP_EXTRACT(s, pattern[, group])",
            "A group of the first match, or NULL. The default is the whole match.",
            example: #"REGEXP_EXTRACT('id=7', '=(\d)', 1)"#, result: "7"),
        Entry(
            "REGEXP_EXTRACT_ALL(s, pattern[, group])",
            "An array with a group of each match. The default is group 1.",
            example: #"REGEXP_EXTRACT_ALL('a1b22', '(\d+)')"#, result: #"["1","22"]"#),
        Entry(
            "REGEXP_REPLACE(s, pattern, text)",
            "Replaces every match. `text` is literal: `$1` is not a group.",
            example: #"REGEXP_REPLACE('a1b22', '\d+', '#')"#, result: "a#b#"),
        Entry(
            "REGEXP_REPLACE_GROUPS(s, pattern, text)",
            #"Like Spark's `regexp_replace`: `$1` or `\1` in `text` is a group, and `$0` the "#
                + #"match. `\$` and `\\` are literal."#,
            example: #"REGEXP_REPLACE_GROUPS('a=1', '(\w)=(\d)', '$2=$1')"#, result: "1=a"),
        Entry(
            "REGEXP_SPLIT_TO_ARRAY(s, pattern)",
            "An array of the parts between matches, like Spark's `split`.",
            example: #"REGEXP_SPLIT_TO_ARRAY('a, b', '\W+')"#, result: #"["a","b"]"#),
        Entry(
            "STR_TO_MAP(s[, between[, within]])",
            "A map of pairs. The separators are regular expressions, by default `,` and `=`.",
            example: "STR_TO_MAP('a=1,b=2')", result: #"{"a":"1","b":"2"}"#),
    ]

    /// Hashes and encodings.
    ///
    /// The digests take a STRING, as UTF-8, or BYTES.
    static let encodings: [Entry] = [
        Entry(
            "MD5(s)", "The MD5 digest in hexadecimal.",
            example: "MD5('abc')", result: "900150983cd24fb0d6963f7d28e17f72"),
        Entry(
            "SHA1(s)", "The SHA-1 digest, in 40 digits.",
            example: "LEFT(SHA1('abc'), 8)", result: "a9993e36"),
        Entry(
            "SHA224(s)", "The SHA-224 digest, in 56 digits.",
            example: "LEFT(SHA224('abc'), 8)", result: "23097d22"),
        Entry(
            "SHA256(s)", "The SHA-256 digest, in 64 digits.",
            example: "LEFT(SHA256('abc'), 8)", result: "ba7816bf"),
        Entry(
            "SHA384(s)", "The SHA-384 digest, in 96 digits.",
            example: "LEFT(SHA384('abc'), 8)", result: "cb00753f"),
        Entry(
            "SHA512(s)", "The SHA-512 digest, in 128 digits.",
            example: "LEFT(SHA512('abc'), 8)", result: "ddaf35a1"),
        Entry(
            "SHA2(s, bits)", "The digest with 224, 256, 384 or 512 bits. 0 means 256.",
            example: "LEFT(SHA2('abc', 256), 8)", result: "ba7816bf"),
        Entry(
            "HASH_CODE(s)", "The absolute value of Java's hash code of a STRING.",
            example: "HASH_CODE('abc')", result: "96354"),
        Entry(
            "HEX(a)",
            "An integer, a STRING or BYTES in hexadecimal. A negative number has 64 bits.",
            example: "HEX(255)", result: "FF"),
        Entry(
            "UNHEX(s)", "The BYTES for hexadecimal digits; NULL for other text.",
            example: "CAST(UNHEX('6869') AS STRING)", result: "hi"),
        Entry("BIN(n)", "An integer in binary.", example: "BIN(5)", result: "101"),
        Entry(
            "TO_BASE64(s)", "Encodes a STRING or BYTES in base64.",
            example: "TO_BASE64('hi')", result: "aGk="),
        Entry(
            "FROM_BASE64(s)", "Decodes base64 to a STRING. Invalid base64 is an error.",
            example: "FROM_BASE64('aGk=')", result: "hi"),
        Entry(
            "UNBASE64(s)", "Decodes base64 to BYTES.",
            example: "HEX(UNBASE64('/wA='))", result: "FF00"),
        Entry(
            "ENCODE(s, charset)",
            "The BYTES of a STRING in a character set that `iconv -l` lists, such as `UTF-16` or "
                + "`GBK`. A character that the set lacks becomes `?`.",
            example: "HEX(ENCODE('é', 'ISO-8859-1'))", result: "E9"),
        Entry(
            "DECODE(bytes, charset)", "Reverses `ENCODE`. Invalid bytes become U+FFFD.",
            example: "DECODE(X'E9', 'ISO-8859-1')", result: "é"),
    ]

    /// JSON.
    ///
    /// JSON is held in STRING values. A path looks like `'$.items[0].name'`, `'$["first name"]'` or
    /// `'$.items[*]'`; filters, slices and `..` are not supported. A document that is nested more
    /// than 200 levels deep counts as invalid. The path's mode decides which clause applies:
    ///
    /// | Path | A missing value or `null` | A value of another kind, or invalid JSON |
    /// | --- | --- | --- |
    /// | `'lax $.a'` | `ON EMPTY` | `ON EMPTY` |
    /// | `'strict $.a'` | `ON ERROR` | `ON ERROR` |
    /// | `'$.a'` | `ON EMPTY` if the call has it, otherwise `ON ERROR` | `ON ERROR` |
    ///
    /// A value that does not convert to the type of `RETURNING` is always an error. `ERROR` makes
    /// the row a bad record.
    static let json: [Entry] = [
        Entry(
            "s IS [NOT] JSON [VALUE | SCALAR | ARRAY | OBJECT]",
            "Whether `s` is valid JSON of that kind. FALSE for NULL.",
            example: "'[1]' IS JSON ARRAY", result: "true"),
        Entry(
            "JSON_EXISTS(s, path [behavior ON ERROR])",
            "Whether the path has a value other than `null`. The behavior is `FALSE` (the "
                + "default), `TRUE`, `UNKNOWN` or `ERROR`.",
            example: #"JSON_EXISTS('{"a": 1}', '$.b')"#, result: "false"),
        Entry(
            "JSON_VALUE(s, path [RETURNING type] [behavior ON EMPTY] [behavior ON ERROR])",
            "The string, number or boolean at a path without wildcards. A behavior is `NULL` "
                + "(the default), `DEFAULT value` or `ERROR`.",
            example: #"JSON_VALUE('{"a": [4, 5]}', '$.a[1]' RETURNING INT)"#, result: "5"),
        Entry(
            "JSON_QUERY(s, path [RETURNING ARRAY<STRING>] [WITH [CONDITIONAL] ARRAY WRAPPER] "
                + "[behavior ON EMPTY] [behavior ON ERROR])",
            "The object or array at a path. Wildcards give an array of all matches. A "
                + "conditional wrapper leaves an array as it is. A behavior is `NULL` (the "
                + "default), `EMPTY ARRAY`, `EMPTY OBJECT` or `ERROR`.",
            example: #"JSON_QUERY('[{"a": 1}, {"a": 2}]', '$[*].a')"#, result: "[1,2]"),
        Entry(
            "GET_JSON_OBJECT(s, path)",
            "The value of any kind at a path, or NULL. Several matches give an array.",
            example: #"GET_JSON_OBJECT('{"a": {"b": 1}}', '$.a')"#, result: #"{"b":1}"#),
        Entry(
            "JSON_ARRAY_LENGTH(s)", "The number of elements; NULL unless `s` is an array.",
            example: "JSON_ARRAY_LENGTH('[1, [2, 3]]')", result: "2"),
        Entry(
            "JSON_OBJECT([KEY] key VALUE value, … [ABSENT ON NULL])",
            "An object with sorted keys. A NULL value is `null` by default, and a NULL key is an "
                + "error. `JSON_QUERY` gives a string; wrap it in `JSON(…)` to nest it.",
            example: "JSON_OBJECT('b' VALUE 1, 'a' VALUE JSON_ARRAY())",
            result: #"{"a":[],"b":1}"#),
        Entry(
            "JSON_ARRAY(value, … [NULL ON NULL])",
            "An array. NULL values are left out by default.",
            example: "JSON_ARRAY(1, NULL, 'a')", result: #"[1,"a"]"#),
        Entry(
            "JSON(s)",
            "Makes `JSON_OBJECT` or `JSON_ARRAY` insert `s` as JSON and not as a string. Invalid "
                + "JSON is an error.",
            example: "JSON_ARRAY(JSON('{}'), '{}')", result: #"[{},"{}"]"#),
        Entry(
            "JSON_STRING(a)", "Any value as JSON.",
            example: "JSON_STRING(MAP['a', ARRAY[1]])", result: #"{"a":[1]}"#),
        Entry(
            "JSON_QUOTE(s)", "A string as JSON.",
            example: #"JSON_QUOTE('a"b')"#, result: #""a\"b""#),
        Entry(
            "JSON_UNQUOTE(s)", "The content of a JSON string. Other text is unchanged.",
            example: #"JSON_UNQUOTE('"a\"b"')"#, result: #"a"b"#),
    ]
}
