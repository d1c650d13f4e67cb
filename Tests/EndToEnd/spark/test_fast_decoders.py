"""The one-pass JSON and CSV codecs agree with Python's modules, and on mutated records with the general code."""
import csv
import gzip
import io
import json
import random
import subprocess
from datetime import datetime, timedelta
from decimal import Decimal

import pytest
from pyspark.sql import functions as F
from spark.frame_support import fails, rows

FLAT = "id long, amount decimal(12, 3), day date, flag boolean, ratio double, text string, time timestamp"
NESTED = FLAT + ", user struct<age: int, `näme`: string>, visits array<struct<m: map<string, long>, r: array<double>, s: string>>"
NAMES = ["id", "amount", "day", "flag", "ratio", "text", "time"]
LETTERS = 'abcdefghijklmnopq  ,,""\\/{}[]:#\t\x01é日😀'
PIECES = [bytes([byte]) for byte in b'"\\,:{}[] -+.019eEZT\t\0\xff\xc3'] + [
    b"", b"null", b'""', b"\\ud83d", b"\\u00e9", b'"id":1,', b'"s":2,', b"\xed\xa0\x80", b"9" * 18]
SCALARS = """0 -0 -0.0 1.0 01 1. .5 +1 - 1e3 1E-3 1e 1e999 1e-320 1e-40 3.5e38 127 128 -128 -129 256 2147483648 16777217
    9223372036854775807 9223372036854775808 -9223372036854775808 -9223372036854775809 18446744073709551617 9007199254740993
    1.00000005960464478 0.005 -0.005 999.994 999.995 0.1234567890123456789 true TRUE False tru null NaN 0x10 1d 2024-02-29
    2023-02-29 1900-02-29 2000-02-29 2024-04-31 2024-00-01 2024-01-00 0000-01-01 9999-12-31 2024-03-31T02:30:00
    2024-01-01T24:00:00 2024-01-01T23:59:60 1969-12-31T23:59:59.999999999Z 2024-01-01T00:00:00.Z 2024-01-01T00:00:00.1-05:30
    2024-01-01T00:00:00+19:00 2024-01-01T00:00:00+0530 2024-01-01T00:00:00.1234567891 [] {} [1,] [[1.50]]
    0.0 1.50 0.001 0.0009 9999999.99999999 10000000.0""".split()
TYPES = "byte int long float double decimal(5,2) decimal(38,18) boolean string date timestamp timestamp_ntz".split()
# The CSV codec does not support this option, although the value is the default.
GENERAL_CSV = {"nanValue": "NaN"}


def events(seed, count, is_nested=True):
    """Rows with NULLs, and with strings whose lengths lie around those of a vector and of a short encoded value."""
    draw = random.Random(seed)

    def text():
        letters = draw.choice([LETTERS, LETTERS[:17]])
        return "".join(draw.choices(letters, k=draw.choice([draw.randint(1, 35)] * 5 + [draw.randint(124, 129)])))

    def real():
        return draw.choice([draw.random(), round(draw.uniform(-1e4, 1e4), 2), draw.gauss() * 10.0 ** draw.randint(-9, 22)])

    def sparse(**values):
        return {name: value if draw.random() < 0.85 else None for name, value in values.items()}

    def visit():
        numbers = {text(): draw.randint(-2**63, 2**63 - 1) >> draw.randrange(64) for _ in range(draw.randrange(3))}
        return sparse(m=numbers, r=[real() for _ in range(draw.randrange(4))], s=text())

    def event(number):
        time = datetime(1900, 1, 2) + timedelta(milliseconds=draw.randrange(7 * 10**12))
        amount = Decimal(draw.randint(-10**11, 10**11) >> draw.randrange(40)).scaleb(-3)
        flat = sparse(amount=amount, day=time.date(), flag=draw.random() < 0.5, ratio=real(), text=text(), time=time)
        nested = sparse(user=sparse(age=draw.randint(-9, 99), näme=text()), visits=[visit() for _ in range(draw.randrange(3))])
        return {"id": number, **flat, **(nested if is_nested else {})}

    return [event(number) for number in range(count)]


def spelled(value):
    if isinstance(value, datetime):
        return value.isoformat(timespec="milliseconds") + "Z"
    return float(value) if isinstance(value, Decimal) else str(value)


def json_lines(values):
    """The lines vary in their order of members, omitted NULLs, spaces and escapes."""
    draw = random.Random(1)

    def varied(value):
        if isinstance(value, list):
            return list(map(varied, value))
        if not isinstance(value, dict):
            return value
        members = [(name, varied(part)) for name, part in value.items() if part is not None or draw.random() < 0.5]
        return dict(draw.sample(members, len(members)) if draw.random() < 0.3 else members)

    separators = [(",", ":")] * 6 + [(", ", ": "), (" ,\t", " " * 33 + ": ")]
    return [json.dumps(varied(value), default=spelled, ensure_ascii=draw.random() < 0.3, separators=draw.choice(separators))
            for value in values]


def csv_lines(values, **dialect):
    text = io.StringIO()
    csv.writer(text, **dialect).writerows(value.values() for value in values)
    return text.getvalue().split("\r\n")[:-1]


def mutated(lines, copies):
    draw = random.Random(2)
    for line in map(str.encode, lines):
        # A codec pauses after many declined records in a row.
        yield line
        yield line[:draw.randrange(1, len(line))]
        for _ in range(copies):
            place = draw.randrange(len(line))
            yield line[:place] + draw.choice(PIECES) + line[place + draw.randrange(3):]


def saved(path, lines):
    path.write_bytes(b"\n".join(line.encode() if isinstance(line, str) else line for line in lines))
    return str(path)


def strings(spark, lines):
    return spark.createDataFrame([(line,) for line in lines], "value binary").select(F.col("value").cast("string"))


def dictionaries(frame):
    return [row.asDict(recursive=True) for row in frame.collect()]


def assert_same(frame, fast, general):
    texts = [F.struct(column).cast("string").cast("binary") for column in (fast, general)]
    assert not [pair for pair in rows(frame.select(*texts)) if pair[0] != pair[1]][:3]


def test_json_matches_python(spark, tmp_path):
    values = events(3, 1100)
    path = saved(tmp_path / "a.json", json_lines(values))
    parsed = spark.read.text(path).select(F.from_json("value", NESTED).alias("event")).select("event.*")

    for frame in spark.read.json(path, NESTED, mode="FAILFAST"), parsed:
        assert dictionaries(frame) == values
        assert rows(frame.select("ratio", "user.age")) == [(value["ratio"], (value["user"] or {}).get("age")) for value in values]


@pytest.mark.parametrize("corrupt", ["", ", _corrupt_record string"])
@pytest.mark.parametrize("paths", [[*NAMES, "user", "user.age", "visits"], ["user.näme"]], ids=["all", "one"])
def test_mutated_json_matches_the_general_decoder(spark, corrupt, paths):
    def fields(text):
        event = F.from_json(text, NESTED + corrupt)
        parts = [event["user"][path[5:]] if "." in path else event[path] for path in paths]
        return F.struct(*parts, *([event["_corrupt_record"].isNull()] if corrupt else []))

    # Spark ignores text after the value, and the codec declines it.
    frame = strings(spark, mutated(json_lines(events(4, 50)), 10))
    assert_same(frame, fields("value"), fields(F.concat("value", F.lit(" x"))))


@pytest.mark.parametrize("kind, zone", [(kind, "UTC") for kind in TYPES] + [("timestamp", "Europe/Berlin")])
def test_edge_values_match_the_general_decoders(spark, kind, zone):
    def parsed(ending, csv_options):
        options = {"timeZone": zone}
        return F.struct(
            F.from_json(F.concat(F.lit('{"a":'), "value", F.lit("}" + ending)), f"a {kind}", options)["a"],
            F.from_json(F.concat(F.lit("["), "value", F.lit("]" + ending)), f"array<{kind}>", options),
            F.from_csv("value", f"a {kind}", options | csv_options | {"nullValue": "null"}))

    frame = strings(spark, [text.encode() for scalar in SCALARS for text in (scalar, f'"{scalar}"', "null")])
    assert_same(frame, parsed("", {}), parsed(" x", GENERAL_CSV))


def test_a_name_with_half_a_surrogate_pair_keeps_its_values(spark, tmp_path):
    (tmp_path / "cut.json").write_text(r'{"\ud83d":1,"a":2}')
    assert [list(row.asDict().items()) for row in spark.read.json(str(tmp_path)).collect()] == [[("a", 2), ("?", 1)]]


def test_a_value_can_be_much_larger_than_its_text(spark):
    schema = "array<struct<" + ", ".join(f"f{index}: double" for index in range(200)) + ">>"
    parsed = F.from_json("value", schema)
    frame = strings(spark, [json.dumps([{}] * count + [{"f9": 1, "f3": 2}]).encode() for count in (0, 7, 300)])
    assert rows(frame.select(F.size(parsed), F.element_at(parsed, -1)["f3"])) == [(1, 2), (8, 2), (301, 2)]


@pytest.mark.parametrize("quoting", [csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
def test_csv_matches_python(spark, tmp_path, quoting):
    values = events(5, 1100, is_nested=False)
    path = saved(tmp_path / "a.csv", csv_lines(values, quoting=quoting))
    parsed = spark.read.text(path).select(F.from_csv("value", FLAT, {"escape": '"'}).alias("event")).select("event.*")

    for frame in spark.read.csv(path, FLAT, escape='"', mode="FAILFAST"), parsed:
        assert dictionaries(frame) == values
        assert rows(frame.select("ratio", "id")) == [(value["ratio"], value["id"]) for value in values]


@pytest.mark.parametrize("options", [
    {}, {"escape": '"', "nullValue": "True"}, {"sep": ".", "emptyValue": "0"},
    {"sep": "\t", "ignoreLeadingWhiteSpace": "true", "ignoreTrailingWhiteSpace": "true"}], ids=str)
def test_mutated_csv_matches_the_general_decoder(spark, tmp_path, options):
    escapes = {} if "escape" in options else {"doublequote": False, "escapechar": "\\"}
    lines = list(mutated(csv_lines(events(6, 50, is_nested=False), delimiter=options.get("sep", ","), **escapes), 10))
    assert_same(strings(spark, lines), F.from_csv("value", FLAT, options), F.from_csv("value", FLAT, options | GENERAL_CSV))

    path = saved(tmp_path / "a.csv", lines)
    for names in NAMES, ["day"]:
        columns = [F.col(name).cast("string") for name in ["_corrupt_record", *names]]
        fast, general = (spark.read.csv(path, "_corrupt_record string, " + FLAT, **options, **more) for more in ({}, GENERAL_CSV))
        assert rows(fast.select(columns)) == rows(general.select(columns))


def test_written_json_matches_python_and_the_general_encoder(spark, tmp_path):
    values = events(7, 400)
    frame = spark.read.json(saved(tmp_path / "a.json", json_lines(values)), NESTED)
    written = frame.select(F.to_json(F.struct("*"), {"ignoreNullFields": "false"}))
    assert [json.loads(text) for text, in rows(written)] == json.loads(json.dumps(values, default=spelled))

    ordered = F.struct(*sorted(NAMES), "user", F.col("visits.r").alias("w"), F.col("time").cast("timestamp_ntz").alias("x"))
    for options in {}, {"timeZone": "Asia/Kolkata", "dateFormat": "d MMM y"}:
        assert_same(frame, F.to_json(ordered, options), F.to_json(ordered, options | {"sortKeys": "true"}))


@pytest.mark.parametrize("options", [
    {}, {"quoteAll": "true", "escape": '"'}, {"escapeQuotes": "false", "nullValue": " N", "ignoreLeadingWhiteSpace": "false"}])
def test_written_csv_matches_the_general_encoder(spark, tmp_path, options):
    frame = spark.read.json(saved(tmp_path / "a.json", json_lines(events(8, 300))), NESTED)

    def written(separator):
        row = F.struct(F.translate("text", ",", separator), *NAMES, "user")
        return F.translate(F.to_csv(row, options | {"sep": separator}), separator, ";")

    # The codec does not support a separator of two bytes.
    assert_same(frame, written(";"), written("§"))


@pytest.mark.parametrize("separator", ",.-1E")
def test_written_csv_quotes_the_numbers_that_contain_the_separator(spark, separator):
    numbers = F.expr("struct(id - 12, id + 2.5, id + 3e20D, float(id) / 4)")
    expected = io.StringIO()
    csv.writer(expected, delimiter=separator, lineterminator="").writerow(["-12", "2.5", "3.0E20", "0.0"])
    assert spark.range(1).select(F.to_csv(numbers, {"sep": separator})).first()[0] == expected.getvalue()


def test_a_late_record_widens_an_inferred_schema(spark, tmp_path):
    usual = {"a": 1, "b": None, "c": 10**20, "d": [{"x": True}], "e": 1, "f": "2024-01-01", "g": True}
    changes = {"a": 1.5, "b": 1, "c": 0.5, "d": [{"y": 1}], "e": 2**63, "f": "2024-01-01 10:00:00", "g": 1, "h": 1}
    values = [usual]
    for name, value in changes.items():
        values += [usual | {"c": 1}] * 30 + [usual | {"c": 1, name: value}]

    assert spark.read.json(saved(tmp_path / "a.json", map(json.dumps, values))).schema.simpleString() == (
        "struct<a:double,b:bigint,c:double,d:array<struct<x:boolean,y:bigint>>,e:decimal(20,0),f:string,g:string,h:bigint>")
    frame = spark.read.csv(saved(tmp_path / "a.csv", csv_lines(values)), inferSchema=True)
    assert [kind for _, kind in frame.dtypes] == ["double", "int", "double", "string", "decimal(19,0)", "timestamp", "string"]


@pytest.mark.parametrize("name, mark", [("a.txt", b""), ("b.txt", b"\xef\xbb\xbf"), ("c.txt.gz", b"")])
def test_lines_cross_chunks(spark, tmp_path, name, mark):
    draw = random.Random(9)
    # The first chunk of 2 MiB ends between CR and LF.
    content = b"x" * (1023 - len(mark)) + b"y\r\n" + (b"z" * 1022 + b"\r\n") * 2046 + b"z" * 1021 + b"\r\n"
    content += b"".join("é".encode() * draw.randrange(1500) + draw.choice([*PIECES, b"\n"]) + draw.choice([b"\n", b"\r", b"\r\n"])
                        for _ in range(1500)) + b"end"
    (tmp_path / name).write_bytes(gzip.compress(content, 1) if name.endswith(".gz") else mark + content)
    assert rows(spark.read.text(str(tmp_path / name))) == [(line.decode(errors="replace"),) for line in content.splitlines()]


def test_a_malformed_record_has_its_line_number(spark, tmp_path):
    path = saved(tmp_path / "a.csv", ["1"] * 1500 + ["", "#"] + ["2"] * 700 + ["x", "3"])
    fails(Exception, spark.read.csv(path, "a int", comment="#", mode="FAILFAST").collect, "record 2203 of")


def test_a_malformed_record_has_its_cause(spark, tmp_path):
    def read(name, *lines):
        return spark.read.json(saved(tmp_path / name, list(lines)), "a int", mode="FAILFAST").collect

    def parse(function, text):
        return spark.range(1).select(function(F.lit(text), "a int", {"mode": "FAILFAST"})).collect

    assert "multiLine" not in str(fails(Exception, read("zero.json", '{"a":01}'), "leading zero in a number at byte 5"))
    fails(Exception, read("pretty.json", "{", '"a": 1', "}"), "multiLine")
    fails(Exception, parse(F.from_json, '{"a":2,}'), '{"a":2,}', "invalid JSON")
    fails(Exception, parse(F.from_json, '{"a":"x"}'), "of the column `a` is not a valid int")
    fails(Exception, parse(F.from_csv, "1,2"), "the number of its values is 2, not 1")


def test_the_year_of_a_week_is_refused_with_its_remedy(spark):
    def run():
        return spark.range(1).select(F.date_format(F.current_date(), "YYYY-MM-dd")).collect()

    fails(Exception, run, "write the year as yyyy")


def test_sql_json_matches_the_general_decoder(millrace, tmp_path):
    lines = [json.dumps(value, default=spelled) for value in events(10, 60)]
    # SQL refuses a whole file that is not text.
    path = saved(tmp_path / "a.json", (line.decode(errors="replace").replace("\0", "\1") for line in mutated(lines, 10)))

    def read(last_column):
        script = f"""
            CREATE TABLE t (
                id BIGINT, amount DECIMAL(12, 2), `day` DATE, flag BOOLEAN, ratio FLOAT, text STRING, `time` TIMESTAMP(1),
                `user` ROW<age STRING, `näme` STRING>, visits ARRAY<ROW<s STRING, r ARRAY<DOUBLE>>>, {last_column}
            ) WITH ('connector' = 'filesystem', 'path' = '{path}', 'format' = 'json', 'json.ignore-parse-errors' = 'true');
            SELECT * FROM t"""
        result = subprocess.run([millrace, "sql", "--bounded", "-o", "json", script], capture_output=True, timeout=60)
        assert result.returncode == 0, result.stderr
        return sorted(result.stdout.splitlines())

    # In SQL, the codec declines a record that lacks a field.
    general = read("other INT")
    assert len(general) > 200
    assert read("other AS CAST(NULL AS INT)") == general
