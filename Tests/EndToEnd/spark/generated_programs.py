"""Composes programs of 3 to 8 steps. A case of generated_programs.txt is a seed, and its result a digest of the program's.

A run prints the programs and their results. Each step turns DataFrames with the columns k, s and v into another.
"""
import hashlib
import random
import tempfile
from decimal import Decimal

import pyarrow as pa
from harness.recorded import Suite, each
from py4j.protocol import Py4JJavaError
from pyspark.errors import PySparkException
from pyspark.sql import Window, functions

# Doubles are multiples of 1/4, so that the order of a sum does not matter.
VALUES = {"int": [0, 1, 2, 2, -3, 7], "bigint": [0, 1, 5, 5, -1, 40], "double": [0.0, 0.25, 1.5, 1.5, -2.0],
          "decimal(9,2)": [Decimal(text) for text in ("0.00", "1.50", "1.50", "-2.25", "10.75")]}
TEXTS = ["a", "a", "b", "B", "ab c", "é", "7"]
CONDITIONS = ["k > 1", "k IS NOT NULL", "v >= 1 OR s = 'a'", "NOT (k = 2)", "s LIKE 'a%'", "k IN (1, 3, NULL)", "v <=> NULL",
              "k NOT IN (0, 4)", "v BETWEEN 0 AND 2", "s RLIKE '^[ab]'", "k > 100"]
EXPRESSIONS = {
    "k": ["k % 2", "coalesce(k, 0)", "nullif(k, 1)", "length(s)", "if(v > 1, k, -k)", "pmod(hash(s), 3)", "try_cast(s AS int)",
          "greatest(k, 2)"],
    "s": ["upper(s)", "concat(s, k)", "concat_ws('-', s, k)", "substr(s, 1, 1)", "nvl(s, 'none')", "split(s, ' ')[0]",
          "CASE WHEN k > 1 THEN s END", "regexp_replace(s, '[aB]', 'x')", "to_json(named_struct('k', k))"],
    "v": ["v + k", "-v", "abs(v)", "coalesce(v, k)", "floor(v)", "v * 2", "least(v, 1)", "CAST(v AS double)", "sign(v)",
          "aggregate(array(k, 1), 0L, (x, y) -> x + y)"],
}
QUERIES = [
    "SELECT k + 1 k, s, v FROM {a}",
    "SELECT k, max(s) s, sum(v) v FROM {a} GROUP BY k HAVING count(*) > 0",
    "SELECT * FROM {a} x WHERE EXISTS (SELECT 1 FROM {b} y WHERE y.k = x.k)",
    "SELECT * FROM {a} WHERE k NOT IN (SELECT k FROM {b})",
    "SELECT * FROM {a} WHERE k IN (SELECT k FROM {b} WHERE v > 0)",
    "SELECT k, s, (SELECT count(*) FROM {b} y WHERE y.k = x.k) v FROM {a} x",
    "SELECT k, s, (SELECT max(v) FROM {b}) v FROM {a}",
    "WITH c AS (SELECT DISTINCT k, s FROM {a}) SELECT x.k, x.s, y.k v FROM c x LEFT JOIN c y ON x.k < y.k AND x.s = y.s",
    "SELECT * FROM {a} UNION SELECT * FROM {b}",
    "SELECT k, s, count(v) v FROM {a} GROUP BY ROLLUP (k, s)",
    "SELECT k, s, e v FROM {a} LATERAL VIEW OUTER explode(filter(array(k, 2), x -> x > k - 1)) AS e",
]
WINDOWS = ["F.row_number().over({all})", "F.rank().over({ties})", "F.dense_rank().over({ties})", "F.sum('v').over({ties})",
           "F.lag('v').over({all})", "F.lead('v', 1, 0).over({all})", "F.max('v').over({all}.rowsBetween(-1, 1))",
           "F.count('v').over(Window.partitionBy('s'))", "F.first('v', True).over({all})", "F.ntile(2).over({all})"]
AGGREGATES = ["F.sum('v')", "F.count('v')", "F.countDistinct('v')", "F.min('v')", "F.floor(F.avg('v') * 4)", "F.count('*')",
              "F.size(F.collect_set('v'))", "F.sum(F.when(F.col('s') == 'a', F.col('v')))"]


class Program:
    """The source of one program. It assigns the DataFrames d0, d1 and so on."""

    def __init__(self, seed):
        self.random, self.lines, self.count, self.views, self.paths = random.Random(seed), [], 0, [], []
        self.pick = self.random.choice
        for _ in range(2):
            self.define(self.literal())
        steps = [self.view, self.view, self.join, self.join, self.union, self.union, self.window, self.aggregate, self.function,
                 self.function, self.filter, self.cache, self.write]
        for _ in range(self.random.randint(3, 8)):
            self.define(self.pick(steps)())
        # An earlier DataFrame must have kept its meaning.
        self.lines.append(f"results = [d{self.count - 1}, {self.any()}]")

    def define(self, expression):
        self.lines.append(f"d{self.count} = {expression}")
        self.count += 1

    def any(self):
        return f"d{self.random.randrange(self.count)}"

    def recent(self):
        return f"d{self.count - 1}" if self.random.random() < 0.75 else self.any()

    def literal(self):
        kind = self.pick(list(VALUES))
        rows = [tuple(self.pick([*values, None]) for values in ([0, 1, 1, 2, 2, 3], TEXTS, VALUES[kind]))
                for _ in range(self.pick([0, 1, 4, 6, 6, 8]))]
        return f"spark.createDataFrame(table({rows + rows[:self.pick([0, 2])]}, '{kind}'))"

    def view(self):
        name = self.pick(["first_view", "second_view"])
        self.lines.append(f"{self.recent()}.createOrReplaceTempView('{name}')")
        self.views.append(name)
        if self.random.random() < 0.15:
            return f"spark.table('{name}')"
        return f"spark.sql({self.pick(QUERIES).format(a=name, b=self.pick(self.views))!r})"

    def join(self):
        left, right = self.recent(), self.any()
        kind = self.pick(["inner", "left", "right", "full", "semi", "anti"])
        columns = "'k', 'l.s', 'l.v'" if kind in ("semi", "anti") else self.pick(["'k', 'l.s', 'r.v'", "'k', 'r.s', 'l.v'"])
        on = self.pick(["'k'", "'k'", "F.expr('l.k <=> r.k')", "F.expr('l.k = r.k AND l.v > r.v')", "F.expr('l.s = r.s')"])
        columns = columns if on == "'k'" else columns.replace("'k'", "'l.k'")
        # Without the limit, repeated joins would multiply the duplicates.
        return f"{left}.alias('l').join({right}.alias('r'), {on}, '{kind}').select({columns}).orderBy('k', 's', 'v').limit(30)"

    def union(self):
        left, right = self.recent(), self.any()
        one_per_key = "{}.groupBy('k').agg(F.max('s').alias('s'), F.min('v').alias('v'))".format
        return self.pick([
            f"{left}.union({right})", f"{left}.unionByName({right}.select('v', 'k', 's'))", f"{left}.union({right}).distinct()",
            f"{left}.unionByName({right}.drop('v'), allowMissingColumns=True)", f"{left}.subtract({right})",
            f"{left}.union({right}).intersectAll({right})", f"{left}.union({right}).exceptAll({right})",
            f"{one_per_key(left)}.union({one_per_key(right)}).dropDuplicates(['k'])"])

    def window(self):
        partition = self.pick(["Window.partitionBy('k')", "Window.partitionBy('k')", "Window.partitionBy(F.col('k') % 2)"])
        order = self.pick(["'v'", "F.desc('v')", "F.asc_nulls_last('v')"])
        call = self.pick(WINDOWS).format(ties=f"{partition}.orderBy({order})", all=f"{partition}.orderBy({order}, 's', 'k')")
        return f"{self.recent()}.withColumn('v', {call})" + self.pick(["", "", ".filter('v <= 1')"])

    def aggregate(self):
        frame, value = self.recent(), f"{self.pick(AGGREGATES)}.alias('v')"
        return self.pick([f"{frame}.groupBy('k', 's').agg({value})", f"{frame}.cube('k', 's').agg({value})",
                          f"{frame}.groupBy('k').agg(F.min('s').alias('s'), {value})",
                          f"{frame}.agg(F.max('k').alias('k'), F.max('s').alias('s'), {value})"])

    def function(self):
        frame, column = self.recent(), self.pick(list(EXPRESSIONS))
        if self.random.random() < 0.05:
            self.lines.append(f"step = {self.random.randint(1, 3)}")
            return f"{frame}.withColumn('k', F.udf(lambda k: None if k is None else k + step, 'int')('k'))"
        if self.random.random() < 0.15:
            return self.pick([f"{frame}.fillna(1)", f"{frame}.dropna()", f"{frame}.replace('a', 'z')"])
        return f"{frame}.withColumn('{column}', F.expr({self.pick(EXPRESSIONS[column])!r}))"

    def filter(self):
        return f"{self.recent()}.filter({self.pick(CONDITIONS)!r})"

    def cache(self):
        frame = self.recent()
        self.lines.append(f"{frame}.cache()" + self.pick(["", ".count()"]))
        return f"{frame}.filter({self.pick(CONDITIONS)!r})"

    def write(self):
        frame = self.recent()
        if self.paths and self.random.random() < 0.6:
            path, kind, first = self.pick(self.paths)
            frame = f"{frame}.select(*[F.col(field.name).try_cast(field.dataType) for field in {first}.schema])"
        else:
            path, kind, first = f"directory + '/{self.count}'", self.pick(["parquet", "parquet", "json", "csv"]), frame
            self.paths.append((path, kind, first))
        self.lines.append(f"{frame}.write.mode('append').format('{kind}').save({path})")
        return f"spark.read.schema({first}.schema).format('{kind}').load({path})"


def table(rows, kind):
    """Spark reads Arrow without a Python worker, which makes the recording much faster."""
    value = {"int": pa.int32(), "bigint": pa.int64(), "double": pa.float64(), "decimal(9,2)": pa.decimal128(9, 2)}[kind]
    schema = pa.schema({"k": pa.int32(), "s": pa.string(), "v": value})
    return pa.Table.from_pylist([dict(zip(schema.names, row, strict=True)) for row in rows], schema)


def results(source, spark):
    """The types and the sorted rows of the program's results, or its error. None is a crash of Spark's optimizer."""
    with tempfile.TemporaryDirectory() as directory:
        names = {"spark": spark, "F": functions, "Window": Window, "Decimal": Decimal, "table": table, "directory": directory}
        try:
            exec(source, names)
            # Spark keeps the sign of a zero unless it groups by it.
            return [f"{frame.schema.simpleString()} {sorted(repr(tuple(row)).replace('-0.0', '0.0') for row in frame.collect())}"
                    for frame in names["results"]]
        except PySparkException as error:
            return None if error.getCondition() == "INTERNAL_ERROR" else [f"error {error.getCondition()}"]
        except Py4JJavaError:
            return None
        finally:
            spark.catalog.clearCache()


def outcome(spark, seed):
    source = "\n".join(Program(int(seed)).lines)
    text = "\n".join(results(source, spark) or [])
    print(f"# seed {seed}", source, text, sep="\n")
    return [hashlib.sha256(text.encode()).hexdigest()[:12] if text else "crash"]


CASES = Suite(__file__, each(outcome), settings={"spark.sql.shuffle.partitions": 1},
              agrees=lambda _, recorded, found: recorded in (found, ["crash"]))
