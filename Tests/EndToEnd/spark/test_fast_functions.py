"""The fast paths of built-in functions give the results of Python's modules, or of the general path, on seeded input."""
import base64
import hashlib
import os
import random
import re
from datetime import UTC, datetime, timedelta, timezone
from decimal import ROUND_HALF_EVEN, ROUND_HALF_UP, Context, Decimal
from zoneinfo import ZoneInfo

import pyarrow
import pytest
from harness.spark_session import settings
from pyspark.errors import PySparkException

SEED = os.environ.get("FAST_SEED", "1")
ROWS = 1100
ALPHABETS = ["ab ", "AZaz@[`{09 ,\x00\x7f", "aB éÜñЖяǆ ", "a Z中한€—😀ก", "aA ßİıΣσȺẞⅧＡ𐐀"]
EXACT = Context(prec=400)


@pytest.fixture(scope="module")
def spark_flags():
    return ["--conf=spark.sql.shuffle.partitions=1", "--conf=spark.master=local[1]"]


@pytest.fixture
def chance():
    return random.Random(SEED)


def column(chance, draw):
    return [None if chance.random() < 0.05 else draw() for _ in range(ROWS)]


def texts(chance):
    lengths = [*range(19), 31, 32, 33, 63, 64, 65]
    return column(chance, lambda: "".join(chance.choices(chance.choice(ALPHABETS), k=chance.choice(lengths))))


def mutated(chance, text):
    place = chance.randrange(len(text) + 1)
    return text[:place] + chance.choice(["", *"0169-+:. Te"]) + text[place + chance.randrange(2):]


def check(spark, columns, expected, passes_null=False):
    """`expected` has a Python function of the columns, or another SQL expression, for each SQL expression."""
    table = pyarrow.table(columns)
    names = [*expected, *(other for other in expected.values() if isinstance(other, str))]
    results = spark.createDataFrame(table).selectExpr(*(f"{name} AS c{index}" for index, name in enumerate(names))).toArrow()
    found = {name: values.to_pylist() for name, values in zip(names, results.columns, strict=True)}
    rows = [tuple(row.values()) for row in table.to_pylist()]

    for name, plain in expected.items():
        wanted = found.get(plain) or [plain(*row) if passes_null or None not in row else None for row in rows]
        assert any(value is not None for value in wanted), name
        assert not [each for each in zip(rows, found[name], wanted, strict=True) if each[1] != each[2]][:3], name


def capitalized(text):
    return " ".join(word[:1].title() + word.lower()[len(word[:1].lower()):] for word in text.split(" "))


def test_text(spark, chance):
    check(spark, {"s": texts(chance)}, {
        "lower(s)": str.lower,
        "upper(s)": str.upper,
        "initcap(s)": capitalized,
        "length(s)": len,
        "ascii(s)": lambda s: ord(s[0]) if s else 0,
        "reverse(s)": lambda s: s[::-1],
        "trim(s)": lambda s: s.strip(" "),
        "ltrim(s)": lambda s: s.lstrip(" "),
        "rtrim('a', s)": lambda s: s.rstrip("a"),
        "substring(s, 3, 9)": lambda s: s[2:11],
        "substring(s, 10, 17)": lambda s: s[9:26],
        "right(s, 9)": lambda s: s[-9:],
        "lpad(s, 12, '0')": lambda s: s[:12].rjust(12, "0"),
        "rpad(s, 40)": lambda s: s[:40].ljust(40),
        "replace(s, ' ', '_')": lambda s: s.replace(" ", "_"),
        "translate(s, 'aéa ñb', '😀exЖ')": lambda s: s.translate(str.maketrans("aé ", "😀eЖ", "ñb")),
        "substring_index(s, ' ', 2)": lambda s: " ".join(s.split(" ")[:2]),
        "substring_index(s, ' ', -2)": lambda s: " ".join(s.split(" ")[-2:]),
        "mask(s)": lambda s: "".join("X" if c.isupper() else "x" if c.islower() else "n" if c.isdecimal() else c for c in s),
        "hex(s)": lambda s: s.encode().hex().upper(),
        "md5(s)": lambda s: hashlib.md5(s.encode()).hexdigest(),
        "sha2(s, 256)": lambda s: hashlib.sha256(s.encode()).hexdigest(),
        "sha2(s, 512 + length(s) * 0)": lambda s: hashlib.sha512(s.encode()).hexdigest(),
        "hash(s, 1, s)": "hash(struct(s, 1, s))",
        "format_string('<%s>', s)": "format_string('<%1$s>', s)",
    })


def test_the_case_of_every_character(spark):
    """A trailing ẞ selects the general path. Longer characters are treated alike in blocks of 64."""
    blocks = ["".join(map(chr, range(start, start + 64))) for start in range(0x800, 0x20000, 64) if not 0xD800 <= start < 0xE000]
    check(spark, {"s": [chr(code) * 2 for code in range(0x800)] + blocks},
          {f"{name}(s) || {name}(' ẞ')": f"{name}(s || ' ẞ')" for name in ("lower", "upper", "initcap")})


def test_invalid_text(spark, chance):
    values = [text and bytes(byte for byte in text.encode() if chance.random() < 0.9) for text in texts(chance)]
    check(spark, {"b": [value or b"" for value in values]}, {
        "lower(string(b))": lambda b: b.decode(errors="replace").lower(),
        "initcap(string(b))": lambda b: capitalized(b.decode(errors="replace")),
        "translate(string(b), 'é', 'e')": lambda b: b.decode(errors="replace").replace("é", "e"),
        "make_valid_utf8(string(b))": lambda b: b.decode(errors="replace"),
        "is_valid_utf8(string(b))": lambda b: b.decode(errors="ignore").encode() == b,
        "hex(trim(string(b)))": "hex(btrim(string(b), '  '))",
        "binary(left(string(b), 9) || substring(string(b), 10))": bytes,
    })


def test_pairs_of_texts(spark, chance):
    check(spark, {"s": texts(chance), "t": texts(chance)}, {
        "concat(s, '', t)": lambda s, t: None if None in (s, t) else s + t,
        "concat_ws('→', s, t, s)": lambda s, t: "→".join(part for part in (s, t, s) if part is not None),
        "levenshtein(s, t)": "levenshtein('é' || s, 'é' || t)",
    }, passes_null=True)


def test_base64_and_hosts(spark, chance):
    check(spark, {"s": column(chance, lambda: base64.encodebytes(chance.randbytes(chance.randrange(70))).decode().strip())},
          {"unbase64(s)": base64.b64decode})
    check(spark, {"s": column(chance, lambda: "http://" + "".join(chance.choices("abZ1.-", k=chance.randint(1, 6))))},
          {"parse_url(s, 'HOST')": "parse_url(s || ':80', 'HOST')"})


def rounded(number, places, rule=ROUND_HALF_UP):
    return Decimal(str(number)).quantize(Decimal(1).scaleb(-places), rule, EXACT)


def whole(chance, digits):
    edge = chance.choice([10 ** chance.randrange(digits), 2 ** 53, 2 ** 63, 2 ** 64]) + chance.randint(-1, 1)
    return chance.choice([edge % 10 ** digits, chance.randrange(10 ** chance.randint(1, digits))]) * chance.choice([1, -1])


def test_doubles(spark, chance):
    def draw():
        return chance.choice([whole(chance, 17) / 10 ** chance.randrange(9), (whole(chance, 14) * 10 + 5) / 1000])

    check(spark, {"x": column(chance, draw)}, {
        "round(x, 2)": lambda x: float(rounded(x, 2)),
        "round(x, -1)": lambda x: float(rounded(x, -1)),
        "bround(x % 1e9, 2)": lambda x: float(rounded(x % (1e9 if x > 0 else -1e9), 2, ROUND_HALF_EVEN)),
        "cast(x AS decimal(38, 2))": lambda x: rounded(x, 2),
        "cast(x AS decimal(38, 20))": lambda x: rounded(x, 20),
        "double(string(x))": float,
        "if(abs(x) >= 1e12, '', format_number(x, 2))": lambda x: "" if abs(x) >= 1e12 else f"{x:,.2f}",
        "format_string('%.2f %f %d %07d', x, x, bigint(x), bigint(x))": "format_string('%1$.2f %1$f %2$d %2$07d', x, bigint(x))",
    })


def test_decimals(spark, chance):
    def decimals(digits, scale):
        values = column(chance, lambda: Decimal(whole(chance, digits)).scaleb(-scale))
        return pyarrow.array(values, pyarrow.decimal128(digits, scale))

    check(spark, {"a": decimals(24, 4)}, {
        "string(a)": lambda a: f"{a:f}",
        "round(a, 3)": lambda a: rounded(a, 3),
        "bround(a, 3)": lambda a: rounded(a, 3, ROUND_HALF_EVEN),
        "cast(a AS decimal(38, 3))": lambda a: rounded(a, 3),
        "cast(a AS decimal(38, 18))": Decimal,
        "format_number(a, 3)": lambda a: f"{a:,.3f}",
        "format_number(a, 5)": lambda a: f"{a:,.5f}",
    })
    check(spark, {"a": decimals(20, 4), "b": decimals(5, 3)}, {
        "a - b": EXACT.subtract,
        "a * b": EXACT.multiply,
        "cast(a AS decimal(38, 4)) * b": lambda a, b: rounded(EXACT.multiply(a, b), 6),
        "try_divide(a, b)": lambda a, b: rounded(EXACT.divide(a, b), 10) if b else None,
    })


def test_numbers_from_text(spark, chance):
    def is_number(text):
        return re.fullmatch(r" *[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)? *", text)

    def decimal(text):
        return rounded(text, 2) if is_number(text) and abs(rounded(text, 2)) < 10 ** 18 else None

    values = column(chance, lambda: mutated(chance, f"{Decimal(whole(chance, 21)).scaleb(-chance.randrange(8)):f}"))
    check(spark, {"s": [value and re.sub(r"(e\d\d)\d+", r"\1", value) for value in values]}, {
        "try_cast(s AS double)": lambda s: float(s) if is_number(s) else None,
        "try_cast(s AS decimal(20, 2))": decimal,
    })


def instant(chance):
    return datetime(1970, 1, 1, tzinfo=UTC) + timedelta(microseconds=chance.randrange(-10 ** 15, 4 * 10 ** 15))


@pytest.mark.parametrize("name", ["UTC", "Australia/Adelaide"])
def test_times_to_text(spark, chance, name):
    zone = ZoneInfo(name)
    with settings(spark, {"spark.sql.session.timeZone": name}):
        check(spark, {"t": column(chance, lambda: instant(chance))}, {
            "string(t)": lambda t: f"{t.astimezone(zone):%F %T.%f}".rstrip("0").rstrip("."),
            "date_format(t, 'yyyy-MM-dd[ HH:mm[:ss]].SSSSSS Z')": lambda t: f"{t.astimezone(zone):%F %T.%f %z}",
            "date_format(t, 'E MMM yy M d H m s')": lambda t: f"{t.astimezone(zone):%a %b %y %-m %-d %-H %-M %-S}",
            f"from_utc_timestamp(t, '{name}')": lambda t: t.astimezone(zone).replace(tzinfo=UTC),
        })


def test_times_with_offsets(spark, chance):
    times = [instant(chance).astimezone(timezone(timedelta(minutes=5 * step))) for step in range(-216, 217)]
    check(spark, {"s": [time.isoformat().replace("+00:00", "Z") for time in times]}, {
        "timestamp(s)": datetime.fromisoformat,
        "to_timestamp(s, \"yyyy-MM-dd['T'HH:mm[:ss[.SSSSSS]]][ a]XXX\")": datetime.fromisoformat,
    })
    check(spark, {"s": [f"{time:%d/%b/%Y:%T %z}" for time in times]},
          {"to_timestamp(s, 'dd/MMM/yyyy:HH:mm:ss Z')": lambda s: datetime.strptime(s, "%d/%b/%Y:%H:%M:%S %z")})


@pytest.mark.parametrize("pattern, layout", [("yyyy-MM-dd HH:mm:ss.SSSSSS", "%F %T.%f"), ("ddMMyyyyHHmm", "%d%m%Y%H%M")])
def test_times_of_fixed_width(spark, chance, pattern, layout):
    """An optional section selects the general path."""
    check(spark, {"s": column(chance, lambda: mutated(chance, instant(chance).strftime(layout)))},
          {f"unix_micros(try_to_timestamp(s, '{pattern}'))": f"unix_micros(try_to_timestamp(s, '{pattern}[!]'))"})


def arrays(chance, pool):
    return column(chance, lambda: chance.choices([None, *pool], k=chance.choice([0, 1, 2, 3, 5, 50])))


def present(values):
    return [value for value in values if value is not None]


@pytest.mark.parametrize("element", [lambda n: n ** 11, lambda n: n / 3, lambda n: Decimal(n ** 15), lambda n: f"ééé{n}"[n % 3:]],
                         ids=["integer", "double", "decimal", "string"])
def test_arrays(spark, chance, element):
    pool = [element(number) for number in range(-30, 30)]
    check(spark, {"a": arrays(chance, pool)[:300]}, {
        "array_distinct(a)": lambda a: list(dict.fromkeys(a)),
        "sort_array(a)": lambda a: [None] * a.count(None) + sorted(present(a)),
        "sort_array(a, false)": lambda a: sorted(present(a), reverse=True) + [None] * a.count(None),
        "array_min(a)": lambda a: min(present(a), default=None),
        "array_max(a)": lambda a: max(present(a), default=None),
    })
    check(spark, {"a": arrays(chance, pool)[:300], "b": arrays(chance, pool)[:300]}, {
        "array_union(a, b)": lambda a, b: list(dict.fromkeys(a + b)),
        "array_intersect(a, b)": lambda a, b: [value for value in dict.fromkeys(a) if value in b],
        "array_except(a, b)": lambda a, b: [value for value in dict.fromkeys(a) if value not in b],
        "arrays_overlap(a, b)": lambda a, b: bool(set(present(a)) & set(b)) or (None if a and b and None in a + b else False),
    })


def test_lambdas_over_many_rows(spark, chance):
    check(spark, {"a": [list(range(3000)), *arrays(chance, range(9))], "s": ["", *texts(chance)]}, {
        "transform(a, (x, i) -> concat(s, x + i))":
            lambda a, s: a and [None if None in (x, s) else f"{s}{x + i}" for i, x in enumerate(a)],
        "if(length(s) % 2 = 1, filter(a, x -> x < length(s)), NULL)":
            lambda a, s: a and [x for x in present(a) if x < len(s)] if s and len(s) % 2 else None,
        "transform(slice(a, 1, 3), x -> filter(a, y -> y < x))":
            lambda a, _: a and [[y for y in present(a) if y < (x or 0)] for x in a[:3]],
    }, passes_null=True)


def test_a_lambda_fails_only_for_its_own_row(spark):
    with pytest.raises(PySparkException, match="element 700"):
        spark.sql("SELECT transform(array(id), x -> if(x < 700, x, raise_error('element ' || x))) FROM range(900)").collect()

    # Together, these results exceed the limit for one value.
    assert spark.sql("SELECT sum(size(transform(array(id), x -> lpad(x, 1000000)))) FROM range(20)").first() == (20,)
