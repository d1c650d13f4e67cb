"""SQL in the shell and in submitted jobs, and other commands. Spark runs the same query in Structured Streaming."""
from pyspark.sql import functions as F

from Benchmarks.wide import streams
from Benchmarks.wide.workload import LAST_WINDOW, WORKLOADS, Group, Input, Program, Run, Workload

cold = Group("commands", runs_on_sail=True)


def script(source: Input, query: str, result: str) -> str:
    def table(name: str, columns: str) -> str:
        return (f"CREATE TABLE {name} ({columns}, ts TIMESTAMP_LTZ(3), WATERMARK FOR ts AS ts - INTERVAL '1' MINUTE) "
                f"WITH ('connector' = 'kafka', 'topic' = '{source.topic(name)}', 'format' = 'json');\n")

    return ("SET 'table.local-time-zone' = 'UTC';\n"
            + table("events", "id BIGINT, user_id STRING, product INT, action STRING, country STRING, quantity INT, note STRING")
            + table("clicks", "click BIGINT, event BIGINT")
            + f"CREATE TABLE results WITH ('connector' = 'kafka', 'topic' = '{result}', 'format' = 'json') AS {query};\n")


def add(name: str, query: str, program: Program, duckdb: str, is_untuned: bool = False) -> None:
    for runner in ("shell", "job"):
        WORKLOADS[f"{runner}_{name}"] = Workload("SQL", program, is_untuned, duckdb, writes_topic=True, script=query,
                                                 is_job=runner == "job")


def first_visits(run: Run) -> None:
    run.write_topic(run.topic_stream().select("user_id", "country").dropDuplicates())


def hopping(run: Run) -> None:
    windows = run.topic_stream().withWatermark("ts", "1 minute").groupBy(F.window("ts", "10 minutes", "1 minute"), "product")
    closed = windows.count().where(f"window.end < {LAST_WINDOW} AND count > 1")
    run.write_topic(closed.selectExpr("minute(window.end) AS m", "hour(window.end) AS h", "product", "count"))


add("filter", "SELECT id, user_id, product * quantity AS weight FROM events WHERE action <> 'view'",
    streams.topic_filter, streams.FILTER)
add("windows", f"""SELECT MINUTE(window_start) AS m, HOUR(window_start) AS h, product % 200 AS k, COUNT(*) AS n,
        SUM(quantity) AS items
    FROM TABLE(TUMBLE(TABLE events, DESCRIPTOR(ts), INTERVAL '1' MINUTE))
    GROUP BY window_start, window_end, product % 200 HAVING window_start < {LAST_WINDOW}""",
    streams.topic_windows, streams.WINDOWS)
add("join", streams.JOIN.replace("1 HOUR", "'1' HOUR"), streams.topic_join, streams.JOIN)
add("distinct", "SELECT DISTINCT user_id, country FROM events", first_visits, "SELECT DISTINCT user_id, country FROM events",
    is_untuned=True)
add("hopping", f"""SELECT MINUTE(window_end) AS m, HOUR(window_end) AS h, product, COUNT(*) AS n
    FROM TABLE(HOP(TABLE events, DESCRIPTOR(ts), INTERVAL '1' MINUTE, INTERVAL '10' MINUTE))
    GROUP BY window_start, window_end, product HAVING window_end < {LAST_WINDOW} AND COUNT(*) > 1""", hopping,
    f"""SELECT minute(stop), hour(stop), product, count(*)
    FROM (SELECT date_trunc('minute', ts) + to_minutes(range) AS stop, product FROM events, range(1, 11))
    WHERE stop < {LAST_WINDOW} GROUP BY stop, product HAVING count(*) > 1""", is_untuned=True)


@cold(is_cold=True)
def first_query(run: Run) -> None:
    orders = run.spark.createDataFrame([("Oslo", 30), ("Rome", 15), ("Oslo", 12)], "shop string, amount int")
    run.save(orders.groupBy("shop").sum("amount").collect())


@cold(is_cold=True)
def small_tests(run: Run) -> None:
    """The queries of a suite of unit tests."""
    results = []
    for number in range(100 if run.input.records > 100_000 else 10):
        orders = run.spark.createDataFrame([(f"shop{row % 3}", row * number) for row in range(10)], "shop string, amount int")
        totals = orders.where(F.col("amount") >= number).groupBy("shop").agg(F.sum("amount").alias("total"))
        results += totals.withColumn("shop", F.upper("shop")).collect()
    run.save(results)


WORKLOADS.update({
    name: Workload("commands", None, writes_topic=name != "consume", commands=commands) for name, commands in {
        "produce": ("produce TOPIC FILE", "-P -t TOPIC -l FILE"),
        "produce_zstd": ("produce TOPIC FILE --compression zstd", "-P -t TOPIC -z zstd -l FILE"),
        "consume": ("consume EVENTS --offset earliest -e", "-C -t EVENTS -e -q"),
    }.items()})
