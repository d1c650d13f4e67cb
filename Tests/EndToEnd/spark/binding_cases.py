"""Programs of several steps, whose results depend on when a DataFrame is bound. They write to the working directory.

A case of binding_cases.txt is the name of a function in this file.
"""
import functools
import os
import threading
from pathlib import Path

import pandas
from harness.recorded import Suite, each
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql import SparkSession, Window
from pyspark.sql import functions as F

PROGRAMS = {}


def people_of(spark):
    return spark.createDataFrame([(1, "Al", 30), (2, "Bo", None), (3, "Cy", 20)], "id INT, name STRING, age INT")


def write_two_files(directory):
    Path(directory).mkdir()
    for name in "ab":
        Path(directory, name).write_text("x\n")
    return directory


def rows(frame):
    return [tuple(row) for row in frame.collect()]


def outcome(action):
    try:
        result = action()
        return rows(result) if hasattr(result, "collect") and not hasattr(result, "_expr") else result
    except PySparkException as error:
        return f"{'AnalysisException' if isinstance(error, AnalysisException) else 'error'} {error.getCondition()}"


def case(function):
    PROGRAMS[function.__name__] = function


def result_of(spark, name):
    return [str(outcome(lambda: PROGRAMS[name](spark)))]


def in_session(spark, settings, action):
    for key, value in settings.items():
        spark.conf.set(key, value)
    try:
        return outcome(action)
    finally:
        for key in settings:
            spark.conf.unset(key)


@case
def a_chain_of_columns_with_each_form_of_reference(spark):
    people = people_of(spark)
    first = frame = people.alias("p").withColumn("s", F.struct("id", "name")).withColumn("x", F.lit(100))
    for step in range(40):
        previous = f"c{step - 1}" if step else "id"
        forms = [F.col(previous.upper()) + 1, frame[previous] + first.age * 0 + first.id, F.col("p.id") + F.col("s.id"),
                 F.expr(f"aggregate(array({previous}, id), 0, (x, y) -> x + y) + x"), frame["s"]["id"] + F.col(previous),
                 F.size(F.array(F.struct("*"))) + F.col(previous), F.sum(previous).over(Window.orderBy("id")).cast("int")]
        frame = frame.withColumn(f"c{step}", forms[step % len(forms)])
    frame = frame.withColumns({"ID": frame.c39 - frame.c0, "old": F.col("id"), "same": frame.x})
    return frame.columns[:2], rows(frame.orderBy("old").select("id", "old", "same", "c1", "c3", "c38"))


@case
def a_view_that_reads_its_own_name(spark):
    spark.range(3).createOrReplaceTempView("v")
    tens = spark.sql("SELECT id * 10 id FROM v")
    tens.createOrReplaceTempView("v")
    return rows(tens), rows(spark.table("v"))


@case
def a_view_that_is_replaced_and_dropped(spark):
    counts = []
    for size in (1, 2, 3):
        spark.range(size).createOrReplaceTempView("v")
        counts += [spark.sql("SELECT count(*) FROM v"), spark.table("v").groupBy().count()]
    spark.catalog.dropTempView("v")
    return [frame.first()[0] for frame in counts]


@case
def a_view_of_sql_follows_its_input(spark):
    spark.range(1).createOrReplaceTempView("v")
    spark.sql("CREATE OR REPLACE TEMP VIEW w AS SELECT count(*) n FROM v")
    before = spark.table("w")
    spark.range(2).createOrReplaceTempView("v")
    return rows(before), rows(spark.table("w"))


@case
def rows_that_are_appended_to_their_own_input(spark):
    spark.range(2).write.parquet("seen")
    new = spark.range(4).join(spark.read.parquet("seen"), "id", "left_anti")
    new.write.mode("append").parquet("seen")
    return sorted(rows(new)), spark.read.parquet("seen").count()


@case
def a_write_refreshes_a_cached_read(spark):
    spark.range(2).write.parquet("cached")
    cached, plain = spark.read.parquet("cached").cache(), spark.read.parquet("cached").filter("id >= 0")
    before = cached.count()
    spark.range(3).write.mode("append").parquet("cached")
    counts = before, cached.count(), spark.read.parquet("cached").count()
    cached.unpersist()
    return counts, plain.count()


@case
def files_that_appear_and_disappear(spark):
    os.mkdir("lines")
    Path("lines/a").write_text("1\n")
    lines = spark.read.text("lines")
    lines.createOrReplaceTempView("lines")
    Path("lines/b").write_text("2\n")
    counts = [lines.count(), spark.table("lines").count()]
    spark.catalog.refreshTable("lines")
    counts.append(spark.table("lines").count())
    os.remove("lines/a")
    try:
        return counts, lines.count()
    except Exception as error:
        return counts, "FAILED_READ_FILE.FILE_NOT_EXIST" in str(error)


@case
def variables_of_functions(spark):
    frame = spark.range(1)
    for step in (1, 2):
        frame = frame.withColumn(f"k{step}", F.udf(lambda x: x + step, "long")("id"))  # noqa: B023
    factor = [1]
    scale = F.udf(lambda x: x * factor[0], "long")
    factor[0] = 2
    column = scale("k2")
    factor[0] = 10
    return frame.select("k1", column, scale("k1"))


@case
def a_registered_function_that_is_replaced(spark):
    spark.udf.register("f", lambda x: x + 1, "int")
    first = spark.sql("SELECT f(1)")
    spark.udf.register("f", lambda x: x + 2, "int")
    return rows(first), rows(spark.sql("SELECT f(1)"))


@case
def errors_at_the_definition(spark):
    people = people_of(spark)
    definitions = [lambda: people["absent"], lambda: people.select("absent"), lambda: spark.table("absent"),
                   lambda: spark.read.parquet("absent"), lambda: people.filter("absent > 1"), lambda: people["name.first"],
                   lambda: people.crossJoin(people.toDF("id", "b", "c"))["id"], lambda: people["ID"]]
    return [outcome(lambda define=define: define() is not None) for define in definitions], hasattr(people, "absent")


@case
def seeds(spark):
    frame = spark.range(3).select(F.expr("uuid()"), F.expr("rand()"))
    text = spark.sql("SELECT uuid(), randn() FROM range(3)")
    stable = [rows(each) == rows(each.select("*")) for each in (frame, text)]
    return stable, frame.persist().is_cached, rows(spark.sql("SELECT rand()")) == rows(spark.sql("SELECT rand()"))


@case
def a_time_zone_that_changes(spark):
    frame = spark.range(1).select(F.timestamp_seconds("id").alias("t"))
    frame = frame.withColumn("utc", F.date_format("t", "HH")).withColumn("all", F.transform(F.array("t"), lambda t: F.hour(t)))
    spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
    result = rows(frame.select("utc", "all", F.date_format("t", "HH")))
    spark.conf.set("spark.sql.session.timeZone", "UTC")
    return result


@case
def columns_of_related_frames(spark):
    people = people_of(spark)
    adults = people.filter("age > 25").withColumn("one", F.lit(1))
    return (outcome(lambda: people.select(adults.name)), outcome(lambda: people.join(people, people.id == people.id).count()),
            outcome(lambda: people.select(adults.one)).split()[0])


@case
def a_filter_protects_each_use_of_a_frame(spark):
    ratios = spark.range(3).withColumn("ratio", 2 / F.col("id"))
    left, right = ratios.filter("id > 0").alias("l"), ratios.filter("id > 1").alias("r")
    return left.join(right, "id").select("l.ratio", "r.ratio")


@case
def a_correlated_subquery(spark):
    people = people_of(spark)
    older = people.alias("o").where(F.col("o.age") > F.col("p.age").outer()).select(F.lit(1))
    return people.alias("p").where(older.exists()).select("name")


@case
def the_order_of_a_union(spark):
    people = people_of(spark)
    old = spark.createDataFrame([(1, "old")], "k INT, v STRING")
    old.write.parquet("old")
    new = spark.sql("SELECT 1 k, 'new' v")
    numbered = new.withColumn("n", F.row_number().over(Window.orderBy("k"))).drop("n")
    firsts = [new, new.orderBy("v"), numbered, new.groupBy("k").agg(F.max("v").alias("v")), new.distinct(),
              spark.range(1, 2).selectExpr("int(id) k", "'new' v"), new.join(spark.range(0), F.lit(True), "left").drop("id")]
    seconds = [old, spark.sql("SELECT 1 k, 'old' v"), spark.read.parquet("old"), old.join(new.select("k"), "k"),
               spark.read.parquet("old").groupBy("k").agg(F.max(F.lit("a")))]
    return ({first.union(second).dropDuplicates(["k"]).first().v for first in firsts for second in seconds},
            rows(people.select("id").orderBy(F.desc("id")).union(spark.range(7, 9)).union(spark.sql("SELECT 0"))))


@case
def variables_in_sql(spark):
    people = people_of(spark)
    text = "SELECT ${my.number} + 1, '${spark:my.text}', '${my.absent}', '${other:x}', '${env:BINDING_CASE_ABSENT}', '$1'"
    return (in_session(spark, {"my.number": "2", "my.text": "n=${my.number}"}, lambda: spark.sql(text)),
            in_session(spark, {"my.number": "2"}, lambda: people.filter("id = ${my.number}").selectExpr("${my.number} * id")),
            in_session(spark, {"spark.sql.variable.substitute": "false"}, lambda: spark.sql("SELECT '${my.number}'")))


@case
def case_sensitive_names(spark):
    people = people_of(spark)
    Path("trade.json").write_text('{"e": "trade", "E": 5, "s": {"p": 1, "P": 2}}\n')

    def steps():
        trade = spark.read.json("trade.json")
        trade.write.parquet("trades")
        trade.createOrReplaceTempView("trade")
        parsed = spark.read.text("trade.json").select(F.from_json("value", "e STRING, E BIGINT").alias("j")).select("j.*")
        only_upper = spark.read.schema("E BIGINT, S STRING").parquet("trades")
        return [outcome(step) for step in (
            lambda: trade.select("e", trade.E, "s.P", trade["s"]["p"]), lambda: parsed.withColumn("E", F.col("E") + 1),
            lambda: trade.drop("e").withColumnRenamed("S", "x").columns, lambda: spark.sql("SELECT E, s.p FROM trade"),
            lambda: spark.read.parquet("trades").select("E", "e", "s.P"), lambda: people.select("NAME"), lambda: only_upper,
            lambda: parsed.unionByName(parsed.select("E", "e")), lambda: trade.select(trade.s.dropFields("p")))]

    return in_session(spark, {"spark.sql.caseSensitive": "true"}, steps), outcome(lambda: spark.read.json("trade.json"))


@case
def a_memory_table_shows_later_rows(spark):
    os.mkdir("input")
    Path("input/a").write_text("")
    query = spark.readStream.text("input").writeStream.format("memory").queryName("lines").start()
    table, counts = spark.sql("SELECT upper(value) FROM lines"), []
    for name in "bc":
        counts.append((table.isEmpty(), table.count()))
        Path(name).write_text("x\n")
        os.rename(name, f"input/{name}")
        query.processAllAvailable()
    query.stop()
    return counts, table.count()


@case
def views_of_batch_functions(spark):
    people = people_of(spark)
    people.select("name").limit(1).createOrReplaceTempView("data")
    spark.range(0).createOrReplaceTempView("latest")
    both_have_views, seen = threading.Barrier(2, timeout=60), {}

    def function(tag):
        def write(batch, _):
            batch.select(F.lit(tag)).createOrReplaceTempView("data")
            both_have_views.wait()
            seen[tag] = rows(batch.sparkSession.sql("SELECT DISTINCT * FROM data"))
            batch.sparkSession.catalog.dropTempView("data")
            spark.range(2).createOrReplaceTempView("latest")

        return write

    lines = spark.readStream.text(write_two_files("tagged"))
    for query in [lines.writeStream.foreachBatch(function(tag)).trigger(availableNow=True).start() for tag in "ab"]:
        query.awaitTermination()
    return sorted(seen.items()), rows(spark.table("data")), spark.table("latest").count()


@case
def the_session_of_a_batch_function(spark):
    people = people_of(spark)
    zone, seen, has_changed = "spark.sql.session.timeZone", [], threading.Event()
    spark.conf.set("app.stage", "before")
    spark.range(1).createOrReplaceTempView("lookup")
    spark.udf.register("stage", lambda: "before")

    def state(session):
        return [session.conf.get("app.stage"), session.conf.get("app.own", None), session.conf.get("app.outer", None),
                *session.sql("SELECT string(timestamp_seconds(0)), stage(), '${app.stage}', count(*) FROM lookup").first()]

    def write(batch, number):
        assert has_changed.wait(60)
        own = batch.sparkSession
        seen.append(state(own))
        if number == 0:
            own.conf.set(zone, "Asia/Tokyo")
            own.sql("SET app.own=1")
            own.udf.register("stage", lambda: "own")
            own.range(3).createOrReplaceTempView("lookup")
            spark.conf.set("app.outer", "1")
            seen.extend([state(spark), state(SparkSession.builder.getOrCreate()), state(SparkSession.getActiveSession())])
            hour = F.hour(F.timestamp_seconds(F.lit(0)))
            seen.append([frame.select(hour).first()[0] for frame in (batch.crossJoin(people), people.crossJoin(batch))])

    lines = spark.readStream.option("maxFilesPerTrigger", 1).text(write_two_files("two"))
    query = lines.writeStream.foreachBatch(write).trigger(availableNow=True).start()
    spark.conf.set("app.stage", "after")
    spark.range(2).createOrReplaceTempView("lookup")
    spark.udf.register("stage", lambda: "after")
    has_changed.set()
    query.awaitTermination()
    return seen, state(spark)


@case
def random_values_on_the_static_side(spark):
    """For each DataFrame, whether two triggers see the same rows."""
    people = people_of(spark)
    Path("numbers.csv").write_text("1\n2\n")
    numbers, local = spark.range(40), spark.createDataFrame(pandas.DataFrame({"id": range(200)}))
    sides = {"rand": numbers.select(F.rand()), "seed": numbers.select(F.randn(7)), "uuid": numbers.select(F.expr("uuid()")),
             "uniform": numbers.selectExpr("uniform(0, 1000)"), "randstr": numbers.selectExpr("randstr(5)"),
             "file": spark.read.csv("numbers.csv").select(F.rand()), "list": people.select(F.rand()),
             "filter": numbers.where(F.rand() < 0.5), "cached": numbers.select(F.rand(1)).cache(),
             "sample": numbers.sample(0.5), "split": numbers.randomSplit([1.0, 1.0])[0],
             "strata": numbers.sampleBy(F.lit(0), {0: 0.5}),
             "no table": spark.sql("SELECT rand()"), "values": spark.sql("SELECT rand() FROM VALUES (1), (2)"),
             "pandas": local.where("id < 9").limit(5).select(F.rand()), "pandas filter": local.where(F.rand() < 0.5),
             "pandas groups": local.groupBy("id").count().select(F.rand())}
    tagged = [side.toDF("v").select(F.lit(name).alias("name"), F.col("v").cast("string")) for name, side in sides.items()]
    seen = []
    lines = spark.readStream.option("maxFilesPerTrigger", 1).text(write_two_files("triggers"))
    (lines.crossJoin(functools.reduce(lambda a, b: a.union(b), tagged))
     .writeStream.foreachBatch(lambda batch, _: seen.append(batch.collect()))
     .trigger(availableNow=True).start().awaitTermination())
    return [(name, len({frozenset(row.v for row in batch if row.name == name) for batch in seen}) == 1) for name in sides]


@case
def session_gaps_across_a_change_of_the_clocks(spark):
    def ends():
        times = spark.sql("SELECT * FROM VALUES (timestamp'2026-03-28 12:00:00', '1 day'), (timestamp'2026-10-24 12:00:00', "
                          "'2 days 1 hour'), (timestamp'2026-06-01 12:00:00', '24 hours') AS t(time, gap)")
        return [sorted(rows(times.groupBy(F.session_window("time", gap)).count().selectExpr("string(session_window.end)")))
                for gap in ("1 day", "24 hours", F.col("gap"))]

    return in_session(spark, {"spark.sql.session.timeZone": "Europe/Berlin"}, ends)


@case
def a_pandas_aggregate_of_no_rows(spark):
    people = people_of(spark)
    @F.pandas_udf("long")
    def size(values: pandas.Series) -> int:
        return len(values)

    return [rows(people.where(test).agg(size("id"))) for test in ("id > 0", "id > 9")]


CASES = Suite(__file__, each(result_of), settings={"spark.sql.shuffle.partitions": 1, "spark.sql.session.timeZone": "UTC"})
