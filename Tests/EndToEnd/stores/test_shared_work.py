"""Every process of a job reads and writes its own part of a bucket or a shared directory."""
import gzip
import json
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path
from urllib.parse import quote

import deltalake
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic
from harness.background import repeating
from harness.bare_job import BareJob
from harness.moto_server import Moto
from harness.postgres_server import PostgresServer
from harness.waiting import wait_for_value
from pyiceberg.table import StaticTable

from stores.hdfs_servers import DataNode, NameNode
from stores.store_checks import delta_rows
from stores.store_servers import MariaDB, MongoDB, OpenSearch

PROGRAM = Path(__file__).with_name("shared_program.py")
# One line is longer than a split.
ROWS = [(number, f"é{number}" * (2000 if number == 3000 else 1)) for number in range(6000)]
TIMEOUT = 180


def table_of(rows):
    return pa.table({"id": [row[0] for row in rows], "name": [row[1] for row in rows]})


def json_lines(rows):
    return "".join(json.dumps({"id": number, "name": name}) + "\n" for number, name in rows).encode()


def write_inputs(root):
    for name in ("gzip", "quoted", "days/day=0", "days/day=1"):
        (root / name).mkdir(parents=True)

    lines = [f"{number},{name}" for number, name in ROWS]
    (root / "plain.csv").write_bytes("\r\n".join(["# A comment", "", "id,name", *lines]).encode("utf-8-sig"))
    (root / "latin.csv").write_bytes("\r".join(lines).encode("latin-1"))
    (root / "plain.json").write_bytes(json_lines(ROWS))
    (root / "bad.json").write_bytes(json_lines(ROWS[:5000]) + b"{bad\n" + json_lines(ROWS[5000:]))
    pq.write_table(table_of(ROWS), root / "groups.parquet", row_group_size=100)

    for index in range(12):
        rows = ROWS[500 * index:500 * (index + 1)]
        (root / f"gzip/{index:02}.json.gz").write_bytes(gzip.compress(json_lines(rows)))
        (root / f"quoted/{index:02}.csv").write_text("".join(f'{number},"{name}\n"\n' for number, name in rows))
        pq.write_table(table_of(rows), root / f"days/day={index % 2}/{index:02}.parquet", row_group_size=100)


def parts(directory):
    return sorted(directory.rglob("part-*"))


def rows_of(table):
    return list(zip(table["id"].to_pylist(), table["name"].to_pylist(), strict=True))


def stored(directory):
    return [row for file in parts(directory) for row in rows_of(pq.ParquetFile(file).read())]


def in_delta(directory):
    return [(row["id"], row["name"]) for row in delta_rows(directory, "id")]


def writers(directory):
    return {int(file.name.split("-")[1]) for file in parts(directory)}


def start_job(millrace, node, directory, program, settings, tap=None):
    settings = {"spark.millrace.splitBytes": "256b", "spark.millrace.lanes": "6", "spark.millrace.threads": "1", **settings}
    flags = [word for key, value in settings.items() for word in ("--conf", f"{key}={value}")]
    return BareJob(millrace, node.bootstrap, directory, program, 3, ["--python", sys.executable, *flags], tap=tap)


@pytest.fixture
def run_parts(millrace, cluster, directory):
    """Runs parts of the program in three processes, and returns the errors that it prints."""
    node = cluster()
    write_inputs(directory / "data/in")

    def tap(_, data):
        run.sent.append(len(data))
        return data

    def run(*names, root=directory / "data", settings=None, is_shared=True):
        settings = settings or {"spark.millrace.sharedPaths": f"/a, {root}"}
        with start_job(millrace, node, directory, PROGRAM, settings, tap) as job:
            driver = job.start_driver(str(root), *names, stdout=subprocess.PIPE, text=True)
            output = driver.communicate(timeout=TIMEOUT)[0]
        assert driver.returncode == 0 and ("only in the driver, because" not in job.log()) == is_shared, job.log()
        return list(map(json.loads, output.splitlines()))

    run.sent = []
    return run


def check_texts(out, errors):
    for name in ("csv", "latin", "json", "gzip", "groups"):
        assert (stored(out / name), writers(out / name)) == (ROWS, {0, 1, 2}), name
    assert stored(out / "quoted") == [(number, f"{name}\n") for number, name in ROWS]

    days = [json.loads(line) for file in parts(out / "days") for line in file.read_text().splitlines()]
    assert days == [{"id": number, "name": name, "day": 1, "file": f"{number // 500:02}.parquet"} for number, name in ROWS
                    if number >= 600 and number // 500 % 2]

    [(record, start)] = re.findall(r"record (\d+) after byte (\d+) of \S+bad.json is malformed.*on worker w2", errors[0])
    assert json_lines(ROWS[:5000])[int(start) - 1:].count(b"\n") == int(record)
    assert not (out / "bad").exists() and not list(out.rglob(".millrace-*"))


@pytest.mark.core
def test_files_are_copied_in_order_and_no_row_passes_between_the_processes(run_parts, directory):
    check_texts(directory / "data/out", run_parts("texts"))

    assert 0 < sum(run_parts.sent) < sum(file.stat().st_size for file in (directory / "data/in").rglob("*") if file.is_file()) / 2


def test_layouts_and_modes_of_files_are_those_of_one_process(run_parts, directory):
    run_parts("layouts")
    out = directory / "data/out"

    assert (stored(out / "single"), len(parts(out / "single"))) == (ROWS, 1)
    assert stored(out / "sorted") == ROWS[::-1]
    assert pq.read_table(parts(out / "kept"))["id"].to_pylist() == list(range(6000))[::-1]
    assert sorted(stored(out / "joined")) == [row for row in ROWS if row[0] % 2 == 0 or row[0] % 3 == 0]
    assert sorted(stored(out / "parted")) == [row for row in ROWS if row[0] > 9 or row[0] % 3 == 1]
    assert sorted(stored(out / "twice")) == sorted(2 * ROWS)
    assert writers(out / "joined") == writers(out / "parted/part=1") == writers(out / "avro") == {0, 1, 2}
    assert not list(out.rglob(".*"))

    assert (stored(out / "seven"), writers(out / "seven")) == (ROWS, set(range(7)))
    groups = [[row[0] for row in rows_of(pq.read_table(file))] for file in parts(out / "hashed")]
    assert sorted(sum(groups, [])) == list(range(6000)) and all(group == sorted(group) for group in groups)
    assert sum(len({number % 11 for number in group}) for group in groups) == 11 and len(groups) <= 5
    assert [stored(out / f"grouped/part={part}") for part in range(3)] == [ROWS[part::3] for part in range(3)]
    assert len(parts(out / "grouped")) == 3
    assert (sorted(stored(out / "distinct")), writers(out / "distinct")) == (ROWS, {0, 1, 2})


@pytest.mark.slow
def test_each_process_writes_a_part_of_a_function_batch(run_parts, directory):
    run_parts("function")
    out, rows = directory / "data/out", [(number, name.ljust(1000, ".")[:1000]) for number, name in ROWS]

    assert (sorted(stored(out / "each")), writers(out / "each")) == (rows, {0, 1, 2})
    assert (in_delta(out / "each_delta"), len(deltalake.DeltaTable(out / "each_delta").file_uris())) == (rows, 3)
    assert [sorted(stored(out / f"each_part/part={part}")) for part in range(4)] == [rows[part::4] for part in range(4)]
    assert len(parts(out / "each_part")) == 4


def add_delta_input(root):
    """Delta's reader gives each task 256 small files."""
    deltalake.write_deltalake(root / "in/delta", table_of(ROWS).append_column("part", [[row[0] // 8 for row in ROWS]]),
                              partition_by="part")


@pytest.mark.slow
def test_each_process_writes_data_files_of_one_commit(run_parts, directory):
    add_delta_input(directory / "data")
    [error] = run_parts("tables", "streams")
    out = directory / "data/out"

    delta = deltalake.DeltaTable(out / "db/delta")
    assert (in_delta(out / "db/delta"), delta.version(), len(delta.file_uris())) == (ROWS, 2, 3 * 8)
    assert "DELTA_VIOLATE_CONSTRAINT_WITH_VALUES" in error

    for name, files in [("db/iceberg", 3 * 8), ("stream_iceberg", 2 * 3)]:
        version = (out / name / "metadata/version-hint.text").read_text().strip()
        iceberg = StaticTable.from_metadata(f"{out}/{name}/metadata/v{version}.metadata.json")
        assert (sorted(rows_of(iceberg.scan().to_arrow())), len(iceberg.scan().plan_files())) == (ROWS, files), name

    assert (sorted(stored(out / "from_iceberg")), writers(out / "from_iceberg")) == (ROWS, {0, 1, 2})
    assert (sorted(stored(out / "from_delta")), writers(out / "from_delta")) == ([row for row in ROWS if row[0] % 5], {0, 1, 2})
    assert (sorted(stored(out / "stream_parquet")), len(parts(out / "stream_parquet"))) == (ROWS, 2 * 3)
    streamed = deltalake.DeltaTable(out / "stream_delta")
    assert (in_delta(out / "stream_delta"), streamed.version(), len(streamed.file_uris())) == (ROWS, 1, 2 * 3)


@pytest.mark.slow
def test_statements_and_overwrites_can_read_their_own_target(run_parts, directory):
    add_delta_input(directory / "data")
    # Executors cannot repeat a plan whose version of a table an overwrite has pinned.
    run_parts("changes", is_shared=False)

    merged = [row for row in [*ROWS[:5990], *((number, "new") for number in range(5990, 6010))] if row[0] % 1000 != 1]
    assert in_delta(directory / "data/out/copy") == merged
    assert in_delta(directory / "data/in/delta") == [row for row in merged if row[0] < 5000]
    assert (stored(directory / "data/out/own"), writers(directory / "data/out/own")) == (ROWS[100:], {0, 1, 2})


@pytest.mark.slow
def test_a_bucket_needs_no_setting(run_parts, directory):
    data = directory / "data"
    with Moto() as moto:
        client = moto.client("s3")
        client.create_bucket(Bucket="lake")
        for file in filter(Path.is_file, data.rglob("*")):
            moto.put_object("lake", str(file.relative_to(data)), file.read_bytes())

        login = {"endpoint": moto.endpoint, "access.key": "dummy", "secret.key": "dummy"}
        errors = run_parts("texts", "streams", root="s3a://lake",
                           settings={f"spark.hadoop.fs.s3a.{key}": value for key, value in login.items()})

        for key in (each["Key"] for each in client.list_objects_v2(Bucket="lake", Prefix="out/")["Contents"]):
            (data / key).parent.mkdir(parents=True, exist_ok=True)
            client.download_file("lake", key, str(data / key))

    assert (sorted(stored(data / "out/stream_parquet")), len(parts(data / "out/stream_parquet"))) == (ROWS, 2 * 3)
    assert in_delta(data / "out/stream_delta") == ROWS
    for marker in (data / "out").glob("stream_*/.millrace-sink-*"):
        marker.unlink()
    check_texts(data / "out", errors)


@pytest.mark.slow
def test_each_process_reads_its_own_ranges_of_postgresql(run_parts, directory):
    with PostgresServer() as database:
        database.execute("""CREATE TABLE items AS SELECT nullif(n, 9) id, 'é' || n AS name,
                            timestamptz '2026-01-01' + nullif(n, 8) * interval '7 min' AS at FROM generate_series(0, 5999) n""")
        run_parts("ranges", settings={
            "spark.millrace.sharedPaths": directory,
            "spark.test.url": f"jdbc:postgresql://127.0.0.1:{database.port}/postgres?user={database.USER}"})

    check_ranges(directory)


@pytest.mark.slow
@pytest.mark.needs("mariadb")
def test_each_process_reads_its_own_ranges_of_mysql(run_parts, directory):
    with MariaDB() as server:
        server.execute("""CREATE TABLE items CHARACTER SET utf8mb4 SELECT nullif(seq, 9) id, concat(_utf8mb4 x'C3A9', seq) name,
                          TIMESTAMP '2026-01-01 00:00:00' + INTERVAL nullif(seq, 8) * 7 MINUTE at FROM seq_0_to_5999""")
        options = server.options("items")
        login = f"user={options['user']}&password={quote(options['password'])}"
        url = options["url"] + ("&" if "?" in options["url"] else "?") + login
        run_parts("ranges", settings={"spark.millrace.sharedPaths": directory, "spark.test.url": url})
    check_ranges(directory)


def check_ranges(directory):
    numbers = {"id": set(range(6000)) - {7}, "at": set(range(6000)) - {7}, "predicates": {*range(10), *range(5000, 6000)}}
    for name, expected in numbers.items():
        out = directory / "data/out" / name
        assert (sorted(int(text[1:]) for _, text in stored(out)), writers(out)) == (sorted(expected), {0, 1, 2}), name


@pytest.mark.slow
@pytest.mark.parametrize("kind, target", [pytest.param(MongoDB, "collection", marks=pytest.mark.needs("mongodb")),
                                          pytest.param(OpenSearch, "opensearch.resource", marks=pytest.mark.needs("opensearch"))])
def test_each_process_reads_and_writes_its_own_documents(run_parts, directory, kind, target):
    with kind() as server:
        store = json.dumps({**server.options("keyed"), "target": target})
        run_parts("documents", settings={"spark.millrace.sharedPaths": directory, "spark.test.store": store})
        for name in ("keyed", "streamed"):
            assert sorted(row["last"] for row in server.rows(name)) == list(range(4500, 6000)), name

    out = directory / "data/out/many"
    assert (sorted(stored(out)), writers(out)) == ([(number, "x") for number in range(10, 160_000)], {0, 1, 2})
    # The 320,000 rows of `many` would take 3 MB.
    assert sum(run_parts.sent) < 1_000_000


@pytest.mark.slow
@pytest.mark.needs("hdfs")
def test_each_process_reads_and_writes_its_own_part_of_hdfs(run_parts, directory, monkeypatch):
    import hdfs_native  # only the tests of HDFS install it

    monkeypatch.setenv("HADOOP_USER_NAME", "ada")
    with NameNode() as node, DataNode(node.url):
        client, data = hdfs_native.Client(node.url), directory / "data"
        client.set_permission("/", 0o777)
        for file in filter(Path.is_file, data.rglob("*")):
            with client.create(f"/{file.relative_to(data)}", hdfs_native.WriteOptions(create_parent=True)) as copy:
                copy.write(file.read_bytes())
        errors = run_parts("texts", root=node.url, settings={"spark.hadoop.fs.defaultFS": node.url})

        for entry in (each for each in client.list_status("/out", True) if not each.isdir):
            (data / entry.path[1:]).parent.mkdir(parents=True, exist_ok=True)
            (data / entry.path[1:]).write_bytes(client.read(entry.path).read())
    check_texts(data / "out", errors)


UNSHARED = """from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
spark.range(5000).coalesce(1).write.json("/proc/self/cwd/in")
for kind in ("parquet", "delta", "iceberg", "json"):
    try:
        rows = spark.read.json("/proc/self/cwd/in") if kind == "json" else spark.range(5000)
        rows.write.save(f"/proc/self/cwd/db/{kind}", kind)
    except Exception as error:
        print(kind, "remove it from spark.millrace.sharedPaths" in str(error))
"""


@pytest.mark.slow
def test_a_directory_that_is_not_really_shared_fails_before_the_commit(millrace, cluster, directory):
    program = directory / "app.py"
    program.write_text(UNSHARED)

    # Each process has its own working directory.
    with start_job(millrace, cluster(), directory, program, {"spark.millrace.sharedPaths": "/proc/self/cwd"}) as job:
        output = job.start_driver(stdout=subprocess.PIPE, text=True).communicate(timeout=TIMEOUT)[0]
    assert output.split() == ["parquet", "True", "delta", "True", "iceberg", "True", "json", "True"], job.log()


STREAMS = """import sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
rows = spark.readStream.format("kafka").options(subscribe="in", startingOffsets="earliest").load()
rows = rows.selectExpr("CAST(CAST(value AS STRING) AS LONG) AS id", "'x' AS name")
for kind in ("parquet", "delta"):
    rows.writeStream.trigger(processingTime="0 seconds").start(f"{sys.argv[1]}/{kind}", kind, checkpointLocation=kind)
spark.streams.awaitAnyTermination()
"""


@pytest.mark.slow
def test_streams_stay_exact_when_writing_processes_are_frozen_and_killed(millrace, cluster, directory):
    node, program, out = cluster(), directory / "app.py", directory / "out"
    program.write_text(STREAMS)
    node.admin.create_topics([NewTopic("in", 3)])["in"].result()
    producer, sent = Producer(node.librdkafka()), []

    def send():
        for number in range(len(sent), len(sent) + 300):
            producer.produce("in", str(number))
            sent.append((number, "x"))
        assert producer.flush(TIMEOUT) == 0

    def check():
        for read in (lambda: stored(out / "parquet"), lambda: in_delta(out / "delta")):
            found = wait_for_value("all rows", read, lambda rows: len(rows) >= len(sent), TIMEOUT, interval=0.5, details=job.log)
            assert sorted(found) == sent

    with start_job(millrace, node, directory, program, {"spark.millrace.sharedPaths": str(out)}) as job:
        driver = job.start_driver(out)
        try:
            send()
            check()
            assert len(parts(out / "parquet")) > len({file.name.split("-")[1] for file in parts(out / "parquet")})

            first, second = job.executors
            for victim, fault in [(first, signal.SIGSTOP), (first, signal.SIGCONT), (driver, signal.SIGKILL),
                                  (second, signal.SIGKILL)]:
                with repeating(send, 0.05):
                    time.sleep(1)
                    os.killpg(victim.pid, fault)
                    if victim is driver:
                        driver.wait()
                        driver = job.start_driver(out)
                    time.sleep(1)
                check()
        finally:
            os.killpg(driver.pid, signal.SIGKILL)
            driver.wait()
