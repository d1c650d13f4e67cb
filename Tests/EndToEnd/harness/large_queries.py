"""Generate the input of spark/scale_program.py, run its queries, and check their results with DuckDB."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

import duckdb
from confluent_kafka import TopicPartition
from confluent_kafka.admin import NewTopic, OffsetSpec
from harness import ROOT
from harness.cluster import Clients
from harness.spark_server import memory_of, server_of

STATEFUL = ["aggregation", "stream_join", "deduplication", "latest", "sort", "batch_join"]
PARTITIONS, TIMEOUT = 4, 1800
# More records would span more than the deduplication's watermark of one day.
RECORDS_MAX = 17_000_000
EVENT = {"id": "VARCHAR", "user": "BIGINT", "amount": "BIGINT", "url": "VARCHAR"}
TIMED = {**EVENT, "ts": "TIMESTAMP"}
# The columns of each query's topic, and its expected rows.
TOPICS = {
    "copy": ({**TIMED, "t": "BIGINT"}, "SELECT *, epoch_ms(t) AS ts FROM events"),
    "aggregation": ({"id": "VARCHAR", "n": "BIGINT", "amount": "BIGINT", "ts": "TIMESTAMP"},
                    "SELECT id, 1 + repeats AS n, amount * (1 + repeats) AS amount, epoch_ms(t + repeats) AS ts FROM events"),
    "stream_join": (TIMED, "SELECT *, epoch_ms(t) AS ts FROM events"),
    "deduplication": (EVENT, "FROM events"),
    "latest": (TIMED, "SELECT *, epoch_ms(t + repeats) AS ts FROM events"),
}


@dataclass
class Run:
    """The query's own figures, which a killed run lacks, and the sampled peaks of the server's memory."""

    value: int | None = None
    seconds: float = 0
    cpu: float = 0
    resident_mib: float = 0
    data_mib: float = 0


class LargeInput:
    """Records of 108 bytes plus a unique id, in the topic and the directory `events`.

    The topic `repeats` has every hundredth record again, a millisecond later, in reverse order.
    """

    def __init__(self, millrace, bootstrap, directory, records, id_length=32):
        assert 1000 <= records <= RECORDS_MAX, f"{records} records; use 1000 to {RECORDS_MAX}"
        self.millrace, self.node, self.directory, self.records = millrace, Clients(bootstrap, None), directory, records
        (directory / "events").mkdir(parents=True)
        self.database = duckdb.connect(config={"temp_directory": str(directory / "duckdb")})
        self.database.execute("SET enable_progress_bar = false")
        self.database.execute(f"""CREATE TABLE events AS SELECT rpad(md5(i::VARCHAR), {id_length}, md5(i::VARCHAR)) AS id,
            (hash(i) % 100000)::BIGINT AS "user",
            i * 7919 % 10000 AS amount, 1700000000000 + 5 * i AS t, 'https://example.com/items/' || i * 31 % 1000003 AS url,
            (i % 100 = 0)::BIGINT AS repeats, i % {PARTITIONS} AS part FROM range({records}) numbers(i)""")
        self.others = set(self.topics())
        for created in self.node.admin.create_topics([NewTopic("events", PARTITIONS), NewTopic("repeats", 1)]).values():
            created.result()
        for part in range(PARTITIONS):
            self.produce(f"SELECT * EXCLUDE (repeats, part) FROM events WHERE part = {part}", f"events/{part}", "events", part)
        self.repeat(records)

    def produce(self, query, name, topic, partition):
        path = self.directory / f"{name}.json"
        self.database.execute(f"COPY ({query}) TO '{path}' (FORMAT json)")
        self.kcat("-P", "-t", topic, "-p", partition, "-X", "enable.idempotence=true", "-l", path)

    def repeat(self, limit):
        self.produce(f"""SELECT id, "user", amount, t + 1 AS t, url FROM events WHERE repeats = 1
            ORDER BY t DESC LIMIT {limit}""", "repeats", "repeats", 0)

    def kcat(self, *arguments, stdout=None):
        command = ["kcat", "-q", "-b", self.node.bootstrap, *map(str, arguments)]
        subprocess.run(command, stdout=stdout, check=True, timeout=TIMEOUT)

    def topics(self):
        return [name for name in self.node.admin.list_topics(timeout=60).topics if not name.startswith("__")]

    def written(self):
        """The records in the topic `results`, including those of open transactions."""
        if "results" not in self.topics():
            return 0
        wanted = {TopicPartition("results", index): OffsetSpec.latest() for index in self.node.partitions("results")}
        return sum(end.result().offset for end in self.node.admin.list_offsets(wanted).values()) if wanted else 0

    def run(self, query, settings="", limit=None, kill_when=lambda: False):
        """`settings` are spark.millrace.* settings, and `limit` is the RLIMIT_DATA of each process."""
        command = [*(["prlimit", f"--data={limit}"] if limit else []), self.millrace, "spark", "submit",
                   "-b", self.node.bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                   *(f"--conf=spark.millrace.{each}" for each in settings.split()),
                   ROOT / "Tests/EndToEnd/spark/scale_program.py", query, str(self.records)]
        result, log = self.directory / "result.json", self.directory / f"{query}.log"
        result.unlink(missing_ok=True)
        resident, data, deadline = 0, 0, time.monotonic() + TIMEOUT
        with log.open("ab") as output:
            program = subprocess.Popen(command, cwd=self.directory, stdin=subprocess.PIPE, stdout=output, stderr=output,
                                       start_new_session=True)
        try:
            while not result.exists():
                assert program.poll() is None, f"{query} exited with {program.returncode}:\n{log.read_text()[-3000:]}"
                assert time.monotonic() < deadline, f"{query} did not finish within {TIMEOUT} s"
                if kill_when():
                    return Run(resident_mib=resident, data_mib=data)
                time.sleep(0.2)
                resident, data = map(max, (resident, data), memory_of(server_of(program.pid)))
            program.stdin.close()
            assert program.wait(120) == 0, log.read_text()[-3000:]
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(program.pid, signal.SIGKILL)
            program.stdin.close()
            program.wait()
        return Run(**json.loads(result.read_text()), resident_mib=resident, data_mib=data)

    def measure(self, query, settings="", limit=None):
        """Run the query, check its result, and delete what it wrote."""
        try:
            run = self.run(query, settings, limit)
            self.check(query, run.value)
            return run
        finally:
            self.delete_results()

    def compare(self, found, columns, expected):
        values = ", ".join(f'"{name}"::{kind}' for name, kind in columns.items())
        found, expected = (self.database.sql(f"SELECT count(*), sum(hash({values})) FROM ({rows})").fetchall()[0]
                           for rows in (found, expected))
        assert found == expected, f"the count and the checksum are {found} instead of {expected}"

    def check_topic(self, topic, columns, expected):
        path = self.directory / "topic.json"
        with path.open("wb") as file:
            # librdkafka pauses for a second whenever its queue is full.
            self.kcat("-C", "-t", topic, "-e", "-Xisolation.level=read_committed", "-Xqueued.min.messages=10000000",
                      "-Xqueued.max.messages.kbytes=500000", stdout=file)
        self.compare(f"FROM read_json('{path}', format = 'newline_delimited', columns = {columns})", columns, expected)
        path.unlink()

    def check(self, query, value=None):
        if query in TOPICS:
            self.check_topic("results", *TOPICS[query])
        elif query == "sort":
            rows = f"FROM read_parquet('{self.directory}/run/sorted/*.parquet', filename = true, file_row_number = true)"
            self.compare(rows, {**EVENT, "t": "BIGINT"}, "FROM events")
            descents, = self.database.sql(f"""SELECT count_if(id < previous)
                FROM (SELECT id, lag(id) OVER (ORDER BY filename, file_row_number) AS previous {rows})""").fetchall()[0]
            assert descents == 0, f"{descents} rows are out of order"
        else:
            expected = {"batch_join": self.records, "udf": self.records // 2}[query]
            assert value == expected, f"{query} gave {value} instead of {expected}"

    def delete_results(self, kept=("events", "repeats")):
        if topics := [name for name in self.topics() if name not in {*kept, *self.others}]:
            for deleted in self.node.admin.delete_topics(topics).values():
                deleted.result()
        for path in [self.directory / "run", *Path(os.environ["MILLRACE_STATE_DIR"]).glob("*.state")]:
            shutil.rmtree(path, ignore_errors=True)

    def delete(self):
        self.delete_results(kept=())
        self.database.close()
        shutil.rmtree(self.directory)
