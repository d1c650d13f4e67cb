"""The suite of nullability_cases.txt: the nullable flags of schemas. `to_avro` without a schema writes a union for each flag.

A result has one group of flags for each of `INPUTS`. If they differ without ANSI mode, a line `legacy FLAGS` follows.
A flag is 1 for a nullable value, and parentheses enclose the flags of its parts. `to_avro` may warn of a case that ends with
`UNCERTAIN`, because its flags are unknown or depend on Spark's optimizer.
"""
import itertools

from harness.recorded import Suite, is_apache_spark
from pyspark.errors import PySparkException
from pyspark.sql import Window
from pyspark.sql import functions as F
from pyspark.sql import types as T
from pyspark.sql.avro.functions import to_avro
from spark.function_cases import in_both_modes

UNCERTAIN = "  # may warn"
CALLS = itertools.count()
SECOND = {"j", "u", "c", "a2"}
# Whether these are nullable: most columns, the columns in SECOND, and the parts of all columns.
INPUTS = [(False, False, False), (True, False, False), (False, True, False), (False, False, True)]
QUERIES = {"values": "select {} from t", "groups": "select {} from (select *, s k from t) group by k",
           "windows": "select {} from t"}


def table(spark, first, second, parts):
    number, text = T.IntegerType(), T.StringType()
    array, struct = T.ArrayType(number, parts), T.StructType([T.StructField("x", number, parts)])
    types = {"i": number, "j": number, "l": T.LongType(), "d": T.DoubleType(), "m": T.DecimalType(10, 2), "s": text, "u": text,
             "b": T.BooleanType(), "c": T.BooleanType(), "t": T.TimestampType(), "dt": T.DateType(), "y": T.BinaryType(),
             "a": array, "a2": T.ArrayType(number, False), "aa": T.ArrayType(array, parts), "mp": T.MapType(text, number, parts),
             "st": struct, "sts": T.ArrayType(struct, parts)}
    fields = [T.StructField(name, kind, second if name in SECOND else first) for name, kind in types.items()]
    return spark.createDataFrame([], T.StructType(fields))


def rate(spark):
    return spark.readStream.format("rate").load().select(
        F.col("timestamp").alias("t"), F.lit(1).alias("i"), F.array(F.lit(1)).alias("a")).withWatermark("t", "1 second")


def flags(kind, is_nullable):
    parts = []
    if isinstance(kind, T.StructType):
        parts = [flags(field.dataType, field.nullable) for field in kind]
    elif isinstance(kind, T.ArrayType):
        parts = [flags(kind.elementType, kind.containsNull)]
    elif isinstance(kind, T.MapType):
        parts = [flags(kind.keyType, False), flags(kind.valueType, kind.valueContainsNull)]
    return str(int(is_nullable)) + (f"({''.join(parts)})" if parts else "")


def frame(spark, section, cases):
    if section == "frames":
        # After some steps, the client knows the schema without a request.
        names = {"t": spark.table("t"), "F": F, "Window": Window, "rate": lambda: rate(spark), "spark": spark}
        return eval(cases[0], names).select("*")
    return spark.sql(QUERIES.get(section, "{}").format(", ".join(f"{case} c{n}" for n, case in enumerate(cases)))
                     if section in QUERIES else cases[0])


def is_uncertain(result):
    """Whether `to_avro` warns. The names are new, because each warning is printed only once."""
    from harness.spark_attachment import server  # not available with Apache Spark

    prefix = f"call{next(CALLS)}_"
    result.toDF(*[f"{prefix}{n}" for n in range(len(result.columns))]).select(to_avro(F.struct("*")))
    return prefix in server.output()


def evaluate(spark, section, cases):
    """The flags of each case, with the prefix `?` if `to_avro` warns of it. An invalid case has `-`."""
    try:
        result = frame(spark, section, cases)
        found = [flags(field.dataType, field.nullable) for field in result.schema]
    except PySparkException:
        return ["-"] if len(cases) == 1 else split(spark, section, cases)
    # The pyspark package lacks `to_avro`.
    if not is_apache_spark(spark) and is_uncertain(result):
        return ["?" + "".join(found)] if len(cases) == 1 else split(spark, section, cases)
    return found if section in QUERIES else ["".join(found)]


def split(spark, section, cases):
    return evaluate(spark, section, cases[:len(cases) // 2]) + evaluate(spark, section, cases[len(cases) // 2:])


def run(spark, cases, inputs=INPUTS):
    batches = {}
    for number, case in enumerate(cases):
        is_alone = case.section not in QUERIES or case.source.endswith(UNCERTAIN) or "-" in "".join(case.spark)
        batches.setdefault((case.section, case if is_alone else number // 50), []).append(case)

    results = {case: ([], []) for case in cases}
    for mode, is_ansi in enumerate((True, False)):
        spark.conf.set("spark.sql.ansi.enabled", is_ansi)
        for nullable in inputs:
            table(spark, *nullable).createOrReplaceTempView("t")
            for (section, _), batch in batches.items():
                sources = [case.source.removesuffix(UNCERTAIN) for case in batch]
                for case, found in zip(batch, evaluate(spark, section, sources), strict=True):
                    results[case][mode].append(found)
    return [in_both_modes(*map(" ".join, results[case])) for case in cases]


def agrees(case, recorded, found):
    """Compares the inputs that were run, unless Spark rejects the case."""
    def groups(line):
        return line.removeprefix("legacy ").split()

    return all(expected in (got, "-") or got[0] == "?" and case.source.endswith(UNCERTAIN)
               for mode in (0, -1) for expected, got in zip(groups(recorded[mode]), groups(found[mode]), strict=False))


CASES = Suite(__file__, run, agrees=agrees)
