"""A query continues with the state that Apache Spark has computed."""
import json
import os
import random
import re
import signal
import subprocess
import time
from pathlib import Path

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq
import pytest
from harness import ROOT
from harness.marks import core, slow
from harness.recorded import Recording, printed
from harness.spark_session import PYTHON, settings
from pyspark.errors import PySparkException
from pyspark.sql import functions as F
from spark.full_package import FULL, QUICK_JVM
from spark.program_inputs import ROUNDS
from spark.test_programs import sorted_tables
from spark.test_takeover import HEAD, ID, contents

HERE = Path(__file__).parent
REFUSED = {"sketch": "taking over the state of the aggregate approx_count_distinct"}
CORE = "sums collections tumbling_append sessions outer_join deduplicate_within_watermark"
# Each kind of operator, both state stores and a refusal. The recorded checkpoints have all programs, from Spark 4.
ON_SPARK = {"pyspark": "sums tumbling_append sessions outer_join deduplicate_within_watermark pandas_state sketch"}
ON_SPARK["pyspark3"] = f"{ON_SPARK['pyspark']} decimals variances choices collections deduplicate enrich_to_kafka"

COUNTING = """import json
from pyspark.sql import SparkSession
rows = SparkSession.builder.getOrCreate().readStream.csv("in", "k long").groupBy("k").count()
query = rows.writeStream.outputMode("update").foreachBatch(lambda batch, _: print(json.dumps(sorted(batch.collect()))))
query = query.trigger(availableNow=True).start(checkpointLocation="checkpoint")
query.awaitTermination()
print(query.lastProgress["stateOperators"][0]["numRowsTotal"])
"""


@pytest.fixture
def host(monkeypatch):
    monkeypatch.syspath_prepend(HERE)
    import takeover_host

    return takeover_host


def recorded(name, number):
    """What the program prints and writes in one round on Spark alone."""
    if (HERE / f"programs/{name}.py").exists():
        cases = {f"{name} {case.source}": case.spark for case in Recording(HERE / f"recorded/{name}.txt").cases}
    else:
        cases = {case.source: case.spark for case in Recording(HERE / "takeover_cases.txt").cases}
    return cases[f"{name} round {number}"], cases.get(f"{name} topic {number}", [])


def check(output, runs):
    """Return the names that were refused."""
    def ordered(lines):
        return sorted_tables("".join(f"{line}\n" for line in lines))

    results = printed(output)
    refused = {name for name, number in runs if REFUSED.get(name, "\0") in "".join(results[f"{name} round {number}"])}
    compared = [(name, number) for name, number in runs if name not in refused]
    found = {(name, number): [ordered(results[f"{name} {part} {number}"]) for part in ("round", "topic")]
             for name, number in compared}
    different = {run: lines for run, lines in found.items() if lines != [*map(ordered, recorded(*run))]}
    assert different == {run: [*map(ordered, recorded(*run))] for run in different}
    return refused


def steps(runs):
    return [str(step) for number in range(ROUNDS) if any(run[1] >= number for run in runs)
            for step in (number, *(name for name, own in runs if own == number))]


def finish_on_millrace(millrace, run, host, directory, names, *flags):
    runs = [(name, number) for name in names for number in range(host.rounds_on_spark(name), ROUNDS)]
    result = run(millrace, "spark", "submit", "--python", PYTHON, *flags, host.__file__, *steps(runs), cwd=directory, timeout=600)

    refused = check(result.stdout, runs)
    assert refused == REFUSED.keys() & set(names)
    assert result.stderr.count("has taken over from Spark") == len(names) - len(refused)
    return refused


@pytest.mark.parametrize("names, setup", [core(CORE, "lanes=3"), ("all", "lanes=2"), slow("all", "lanes=4 memory=1k")],
                         ids=["some", "all", "spilling"])
def test_recorded_checkpoints_continue(millrace, cluster, directory, run, host, names, setup):
    host.restore(directory)
    flags = [f"--conf=spark.millrace.{setting}" for setting in setup.split()]
    names = host.NAMES if names == "all" else names.split()
    finish_on_millrace(millrace, run, host, directory, names, "-b", cluster().bootstrap, *flags)


@pytest.mark.slow
@pytest.mark.needs("pyspark3")
@pytest.mark.parametrize("environment", ["pyspark3", "pyspark"])
def test_programs_start_on_spark_and_finish_on_millrace(millrace, directory, run, host, capfd, environment):
    names = ON_SPARK[environment].split()
    runs = [(name, number) for name in names for number in range(host.rounds_on_spark(name))]
    variables = {"SPARK_LOCAL_IP": "127.0.0.1", "LC_ALL": "C.UTF-8", **QUICK_JVM}
    on_spark = run(ROOT / f".venv/{environment}/bin/python", host.__file__, *steps(runs),
                   env=variables, cwd=directory, timeout=900)
    assert "\nERROR " not in on_spark.stdout

    before = contents(directory / "checkpoints")
    run(millrace, "spark", "export-state", "--spark-submit", FULL / "bin/spark-submit", "--conf=spark.master=local[1]",
        *(f"checkpoints/{name}" for name in names), env=variables, cwd=directory, timeout=900)
    refused = finish_on_millrace(millrace, run, host, directory, names)

    assert before.items() <= contents(directory / "checkpoints").items()
    with capfd.disabled():
        print(f"{environment}: {len(refused)} of {len(names)} takeovers are refused: {', '.join(refused)}")


@pytest.fixture
def sales(spark, host, directory):
    """The input and the checkpoint of a query that has selected sum(id) before sum(quantity)."""
    host.restore(directory)
    (directory / "orders").mkdir()
    values = spark.readStream.json(str(directory / "orders"), "value string")
    rows = values.select(F.from_json("value", "id long, product string, customer string, quantity int, price double").alias("o"))
    return rows.select("o.*"), directory / "checkpoints/equal_buffers_in_another_order"


def start(frame, checkpoint, mode="complete", **options):
    writer = frame.writeStream.outputMode(mode).format("noop").trigger(availableNow=True)
    writer.start(checkpointLocation=str(checkpoint), **options).awaitTermination()


def totals(rows, key="product"):
    return rows.groupBy(key).agg(F.sum("id").alias("b"), F.sum("quantity").alias("a"))


def assert_refused(message, frame, checkpoint, mode="complete", **options):
    before = contents(checkpoint)
    with pytest.raises(PySparkException, match=message):
        start(frame, checkpoint, mode, **options)
    assert contents(checkpoint) == before


def test_a_changed_program_is_refused(spark, sales):
    rows, checkpoint = sales
    assert_refused(r"the keys \(product string\), and the query has \(customer string\)", totals(rows, "customer"), checkpoint)
    assert_refused("the buffers", rows.groupBy("product").agg(F.sum("id"), F.sum("price")), checkpoint)
    assert_refused("the buffers", rows.groupBy("product").agg(F.sum("id")), checkpoint)
    assert_refused("1 operator with state, and the query has 2", totals(rows.distinct()), checkpoint)
    assert_refused("its deduplication has the values", rows.dropDuplicates(["product"]), checkpoint, "append")
    assert_refused("it has state, and the query has none", rows, checkpoint, "append")
    assert_refused("the aggregate median", rows.groupBy("product").agg(F.median("id")), checkpoint)

    with settings(spark, {"spark.millrace.acceptRenamedInputs": "true"}):
        start(totals(rows, "customer"), checkpoint)


def test_the_order_of_equal_buffers_is_never_guessed(sales):
    rows, checkpoint = sales
    message = r"millrace.sparkAggregateOrder .* 1 is sum\(id\), 2 is sum\(quantity\)"
    assert_refused(message, totals(rows).select("a", "b"), checkpoint)
    assert_refused(message, totals(rows).select("a", "b").where("a > 0").select("b", "a"), checkpoint)
    assert_refused(message, totals(rows).select(F.col("a") - F.col("b")), checkpoint, **{"millrace.sparkAggregateOrder": "1,1"})


@pytest.mark.parametrize("pattern, change, message", [
    ("export.json", None, "has no export of its last batch, .*`millrace spark export-state /"),
    ("export.json", lambda data: data[:40], "export.json is incomplete"),
    ("export.json", lambda data: data.replace(b'"version": 1', b'"version": 2'), "an export of format 2"),
    ("export.json", lambda data: data.replace(b'"timestamp": 1', b'"timestamp": 2'), "an export of another run"),
    ("export.json", lambda data: data.replace(b'"rows": ', b'"rows": 1'), "its files differ"),
    ("*.parquet", None, "parquet is missing"),
    ("*.parquet", lambda data: data[:-9], "has a damaged export"),
])
def test_a_bad_export_is_refused(sales, pattern, change, message):
    rows, checkpoint = sales
    path = next(checkpoint.rglob(pattern))
    if change:
        path.write_bytes(change(path.read_bytes()))
    else:
        path.unlink()
    assert_refused(message, totals(rows), checkpoint)


def test_a_query_with_state_cannot_return(spark, sales):
    rows, checkpoint = sales
    start(totals(rows), checkpoint)
    with settings(spark, {"spark.millrace.checkpoint.export": "true"}), pytest.raises(PySparkException, match="it has state"):
        start(totals(rows), checkpoint)


def test_the_export_command_names_what_it_lacks(millrace, run, directory):
    assert "def export(" in run(millrace, "spark", "export-state", "--script").stdout
    missing = run(millrace, "spark", "export-state", "--spark-submit", directory / "absent", "checkpoint", status=1)
    assert "pip install pyspark" in missing.stderr


def write_counts(directory, keys):
    """The checkpoint and the export of COUNTING, in which each key has been counted key % 7 + 1 times."""
    numbers = pa.array(range(keys), pa.int64())
    counts = pc.add(pc.subtract(numbers, pc.multiply(pc.divide(numbers, 7), 7)), 1)
    store = {"keys": ["k"], "values": ["count"], "files": ["rows.parquet"], "rows": keys}
    export = {"version": 1, "id": ID, "timestamp": 1700000000000, "operators": [[store]]}
    files = {"metadata": json.dumps({"id": ID}), "offsets/0": HEAD + "-", "commits/0": 'v1\n{"nextBatchWatermarkMs":0}',
             "state/0/0/1.delta": "", "millrace-state/0/export.json": json.dumps(export)}
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
    pq.write_table(pa.table({"key0": numbers, "value0": counts}), directory / "millrace-state/0/rows.parquet")


@pytest.mark.parametrize("keys, kills, has_cluster",
                         [slow(700_000, 6, False), slow(700_000, 6, True), slow(10_000_000, 1, False)])
def test_a_killed_import_repeats_within_one_gibibyte(millrace, cluster, directory, keys, kills, has_cluster):
    write_counts(directory / "checkpoint", keys)
    new = [0, 6, keys // 2, keys - 1, keys]
    (directory / "in").mkdir()
    (directory / "in/new.csv").write_text("".join(f"{key}\n" for key in new))
    (directory / "app.py").write_text(COUNTING)
    address = ["-b", cluster().bootstrap] if has_cluster else []
    command = ["prlimit", f"--data={1 << 30}", millrace, "spark", "submit", *address, "--python", PYTHON, "app.py"]

    draw = random.Random(99)
    for _ in range(kills):
        with subprocess.Popen(command, cwd=directory, stderr=subprocess.PIPE, text=True, start_new_session=True) as program:
            has_started = any("importing" in line for line in program.stderr)
            time.sleep(draw.random() * keys / 2_000_000)
            os.killpg(program.pid, signal.SIGKILL)
        assert has_started, "an import has finished before its kill; use more keys"

    result = subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=1800)
    assert result.returncode == 0, result.stderr
    counts, total = result.stdout.splitlines()
    assert json.loads(counts) == [[key, (key % 7 + 1) * (key < keys) + 1] for key in new]
    assert int(total) == keys + 1
    assert re.search(f"imported [0-9]+ of {keys} rows", result.stderr)
