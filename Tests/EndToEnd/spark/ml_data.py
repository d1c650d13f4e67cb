"""The seeded DataFrames of the pyspark.ml cases. Each has a unique column `id`. A change needs a new recording."""
import functools
import math
import tempfile
from collections.abc import Iterable, Sequence
from random import Random
from typing import Any

from pyspark.ml.linalg import Vectors, VectorUDT
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import types as T

TYPES = {"int": T.IntegerType(), "long": T.LongType(), "double": T.DoubleType(), "float": T.FloatType(), "vector": VectorUDT(),
         "string": T.StringType(), "boolean": T.BooleanType(), "words": T.ArrayType(T.StringType()),
         "ints": T.ArrayType(T.IntegerType()), "doubles": T.ArrayType(T.DoubleType(), False)}
NAN = math.nan
# With maxBins=32, a multiclass tree tries all subsets of `kind`, and orders the categories of `zone`.
MIXED = {"ml_attr": {"num_attrs": 3, "attrs": {
    "numeric": [{"idx": 0, "name": "size"}],
    "nominal": [{"idx": 1, "name": "kind", "vals": list("abcd")}, {"idx": 2, "name": "zone", "vals": list("stuvwxyz")}]}}}
WORDS = ["spark", "flow", "naïve", "河", "mill", "The", "rare", "🙂"]
CITIES = ["Oslo", "São Paulo", "Zürich", "東京"]


@functools.cache
def session() -> SparkSession:
    return SparkSession.builder.getOrCreate()


@functools.cache
def scratch() -> tempfile.TemporaryDirectory[str]:
    return tempfile.TemporaryDirectory(prefix="millrace-ml-")


def temporary(name: str) -> str:
    """A path in a directory that is deleted when the program ends."""
    return f"{scratch().name}/{name}"


def forget_session() -> None:
    """Drop the cached session and DataFrames, because each test file has its own server."""
    for function in globals().values():
        if hasattr(function, "cache_clear") and function is not scratch:
            function.cache_clear()


def is_classic() -> bool:
    return "connect" not in type(session()).__module__


def frame(columns: str, rows: Iterable[Sequence[Any]], **metadata: dict[str, Any]) -> DataFrame:
    """`columns` has the form `name type, name type`. A `!` after the type means NOT NULL."""
    fields = [T.StructField(name, TYPES[kind.rstrip("!")], not kind.endswith("!"), metadata.get(name))
              for name, kind in map(str.split, f"id int!, {columns}".split(","))]
    result = session().createDataFrame([(number, *row) for number, row in enumerate(rows)], T.StructType(fields))
    # Classic PySpark would send the rows through a Python worker for each job.
    return result.cache() if is_classic() else result


def sparse(values: Sequence[float]) -> Any:
    return Vectors.sparse(len(values), {index: value for index, value in enumerate(values) if value})


def samples(seed: int, count: int) -> DataFrame:
    """Three noisy labels, and features of each kind that predict them."""
    random, rows = Random(seed), []
    for number in range(count):
        a, b, c, d = (random.gauss(0, 1) for _ in range(4))
        kind, zone = random.randrange(4), random.randrange(8)
        first = 1.5 * a - b + 0.5 * c + [1.0, -1.2, 0.8, -0.3][kind] + 0.5 * (zone % 3 - 1)
        scores = [first, b + d + [-1.0, 1.5, 0.2, -0.7][kind], 0.4 * (zone * 5 % 8) - 1 - a]
        noisy = [score + random.gauss(0, 1) for score in scores]
        multi = noisy.index(max(noisy))
        counts = [float(random.randrange(5 if index % 3 == multi else 2)) for index in range(5)]
        scattered = [round(value, 3) * (random.random() < 0.5) for value in (a, 3 * b, c, d)]
        rows.append((
            Vectors.dense([round(value, 3) for value in (a, 10 * b + 5, 0.2 * c, d - 2)]),
            sparse([scattered[0], 0, *scattered[1:], 0]), Vectors.dense(round(a, 3), kind, zone),
            (sparse if number % 2 else Vectors.dense)(counts), sparse([float(value > 0) for value in counts]),
            Vectors.dense(round(a, 3), 2, round(b, 3)), float(noisy[0] > 0.3), multi, round(3 * noisy[0] + 10, 3),
            round(random.uniform(0.2, 3), 3), number % 3, number % 4 == 0))
    return frame("features vector, scattered vector, mixed vector, counts vector, flags vector, constant vector, label double, "
                 "multi int, target double, weight double, fold int, held boolean", rows, mixed=MIXED)


@functools.cache
def train() -> DataFrame:
    return samples(1, 150)


@functools.cache
def unseen() -> DataFrame:
    return samples(2, 16)


@functools.cache
def population(seed: int) -> DataFrame:
    """Enough rows to measure the quality of a random fit."""
    random, rows = Random(seed), []
    for _ in range(1000):
        values = [random.gauss(0, 1) for _ in range(6)]
        score = 2 * values[0] + values[1] * abs(values[2]) + math.sin(2 * values[3]) + random.gauss(0, 0.3)
        rows.append((Vectors.dense(values), float(score > 0), float((score > -1) + (score > 1)), score))
    return frame("features vector, label double, multi double, target double", rows)


@functools.cache
def blobs() -> DataFrame:
    """Three clusters that every start of k-means finds, by distance or by angle."""
    random, rows = Random(3), []
    for number in range(36):
        cluster = [0, 1, 2, 0, 1, 0][number % 6]
        point = [round(50 + random.gauss(0, 1), 3) if index == cluster else random.choice([0, 0.5, 1]) for index in range(4)]
        rows.append((Vectors.dense(point), sparse(point), list(map(float, point)), round(random.uniform(0.5, 2), 3)))
    return frame("features vector, scattered vector, array doubles, weight double", rows)


TABLE = "x double, n int, big long, f float, flag boolean, name string, city string, code double, level int, v vector, s vector"


@functools.cache
def table() -> DataFrame:
    names = ["b", "U", "10", "2", "b", "U", "é", "a", "a", "a", "", "10"]
    return frame(TABLE, [
        (number * 1.5 - 3, number % 5, 10**10 * (number % 2), number % 3 / 4, number % 4 == 1, name, CITIES[number**2 % 7 % 4],
         float(number % 3), number % 4, Vectors.dense(number**2 / 8, 7, [-1, 0, 2][number % 3], number % 2 + 1),
         sparse([number % 2 * number, 0, -2.5 * (number % 5 == 0), 0, number == 3]))
        for number, name in enumerate(names)])


@functools.cache
def novel() -> DataFrame:
    """Values that `table` lacks."""
    return frame(TABLE, [
        (0.0, 1, 0, 0.0, False, "a", "Oslo", 1.0, 0, Vectors.dense(-4, 7, 0, 1), sparse([0, 0, 0, 0, 0])),
        (99.0, 9, 5, 1.0, True, "new", "Oslo", 3.0, 1, Vectors.dense(99, 8, 5, 2), sparse([1, 2, 3, 4, 5])),
        (-9.0, 0, 0, 0.0, False, "b", "Lima", 0.0, 7, sparse([0, 7, 0, 2]), Vectors.dense(0, 0, -2.5, 0, 1))])


@functools.cache
def gaps() -> DataFrame:
    return frame("x double, y double, n int, f float, name string, v vector", [
        (1.0, 4.0, 1, 1.5, "a", Vectors.dense(1, 2)), (None, 0.0, 2, None, None, Vectors.dense(0, 0)),
        (NAN, 4.0, None, 2.5, "b", sparse([0, 3])), (7.0, NAN, 4, NAN, "a", None), (2.0, -1.0, 4, 0.25, "new", sparse([5, 0])),
        (2.0, 9.0, 0, 8.0, "b", Vectors.dense(NAN, 1)), (10.0, 0.0, 7, 3.0, "a", Vectors.dense(1, 1, 1))],
        v={"ml_attr": {"num_attrs": 2}})


@functools.cache
def sentences() -> DataFrame:
    return frame("text string", [(text,) for text in [
        "The Mill and the RACE", "", " ", "  two  spaces\tand\na tab ", "Ünïcode ΟΔΟΣ İstanbul Straße 河流 🙂 x",
        "a,b;;c 12 d_e 3.5", "no\u00a0break\u2003space don't", "A"]])


@functools.cache
def documents() -> DataFrame:
    """No two words have the same total count, which would leave their order in a vocabulary undefined."""
    random, rows = Random(4), [[] for _ in range(8)]
    for rank, word in enumerate(WORDS):
        for _ in range(2 * (len(WORDS) - rank) - 1):
            random.choice(rows[:-1]).append(word)
    for words in rows:
        random.shuffle(words)
    return frame("words words", [(words,) for words in rows])


@functools.cache
def tokens() -> DataFrame:
    return frame("words words, others words!, numbers ints", [
        (["I", "saw", "the", "red", "Balloon", "THE"], ["a", "b", "a"], [1, 2, 1]), ([], [], []),
        (["", "É", "é", "don't", "河", "spark", "spark", "abcde", "🙂🙂"], ["der", "Und", "haus"], [-7, 0]), (["a"], ["I"], [3])])


def review_rows(seed: int, count: int) -> list[tuple[str, str, float, str]]:
    random, rows = Random(seed), []
    for _ in range(count):
        score, city, price = random.gauss(0, 1), random.choice(CITIES), round(random.uniform(1, 50), 2)
        words = random.choices(["Good", "naïve", "the", "bad", "河", "slow"], [2.5**score, 1, 2, 2.5**-score, 1, 1], k=6)
        score += (city == "Oslo") - price / 25 + 1
        rows.append((" ".join(words), city, price, "high" if score > 0.9 else "low" if score < -0.2 else "fair"))
    return rows


REVIEW = "text string, city string, price double"


@functools.cache
def reviews() -> DataFrame:
    return frame(f"{REVIEW}, rating string", review_rows(5, 120))


@functools.cache
def new_reviews() -> DataFrame:
    """Like a stream, it has no label."""
    return frame(REVIEW, [row[:3] for row in review_rows(6, 11)] + [("", "Lima", 0.0)])


@functools.cache
def scored() -> DataFrame:
    """Predictions for the evaluators. The scores have ties, and class 3 is predicted but never true."""
    random, rows = Random(7), []
    for number in range(60):
        label, multi, target = float(random.random() < 0.4), random.randrange(3), random.gauss(5, 2)
        score = round(random.gauss(label, 1), 1)
        shares = [random.random() + (index == multi) / 2 for index in range(4)] if number else [0, 0, 0, 1]
        rows.append((label, score, Vectors.dense(-score, score), multi, float(shares.index(max(shares))),
                     Vectors.dense([share / sum(shares) for share in shares]), target, target + random.gauss(0.3, 1),
                     (sparse if number % 2 else Vectors.dense)([multi + random.random(), random.gauss(1, 1), number % 3]),
                     round(random.uniform(0, 3), 1)))
    return frame("label double, score double, rawPrediction vector, multi int, prediction double, probability vector, "
                 "target double, estimate double, features vector, weight double", rows)
