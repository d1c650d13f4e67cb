"""The measurements of Benchmarks/sql."""
import itertools
import json
import resource
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from decimal import Decimal
from functools import partial
from pathlib import Path

import duckdb
from harness.waiting import wait_until
from sql.sql_support import difference

from Benchmarks.common.paired import Spread, run_in_turn
from Benchmarks.common.peers import Peer
from Benchmarks.common.processes import MILLRACE, TIMEOUT_SECONDS, Node, run, tree_cpu
from Benchmarks.sql import nexmark_scripts
from Benchmarks.sql.sql_workloads import COLUMNS, QUERIES, Query, declaration, discarding, write_events

# Results are compared, and Flink is warmed up, on this many events.
SAMPLE_EVENTS = 100_000


def topic_table(topic: str) -> str:
    return declaration(f"'connector' = 'kafka', 'topic' = '{topic}'")


def verdict(value: float, goal: float) -> str:
    return f"goal {goal:g}: {'met' if value <= goal else 'MISSED'}"


def children_cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


@dataclass(frozen=True)
class Bench:
    """A one-node cluster with one worker."""

    node: Node
    worker_pid: int
    events: int
    repetitions: int

    def script(self, text: str) -> Path:
        path = self.node.work / "query.sql"
        path.write_text(text, encoding="utf-8")
        return path

    def bounded(self, text: str) -> str:
        return run(*self.node.command("sql", "--bounded", "--lanes=1", "-o", "json", "-f", self.script(text)))

    def cpu_once(self, text: str, prepare: Callable[[], object] = lambda: None) -> float:
        """Return the CPU seconds of a bounded run, including its Python process."""
        prepare()
        before = children_cpu()
        self.bounded(text)
        return children_cpu() - before

    def cpu(self, text: str, prepare: Callable[[], object] = lambda: None) -> float:
        return Spread.of(self.cpu_once(text, prepare) for _ in range(self.repetitions)).median

    def compare(self, name: str, systems: dict[str, Callable[[], float]], goal: float) -> None:
        """Print each system's CPU seconds, and Millrace's relative to the peer's."""
        times = run_in_turn(systems, self.repetitions)
        line = f"  {name:<12} " + "  ".join(f"{system} {Spread.of(values)}" for system, values in times.items())
        for peer in times.keys() - {"Millrace"}:
            ratio = Spread.of_ratios(times["Millrace"], times[peer])
            line += f"  {ratio} x {peer}, {verdict(ratio.median, goal)}"
        print(line, flush=True)


def duckdb_cpu(connection: duckdb.DuckDBPyConnection, query: str) -> float:
    started = time.process_time()
    connection.execute(query).fetchall()
    return time.process_time() - started


def open_duckdb(events: Path) -> duckdb.DuckDBPyConnection:
    connection = duckdb.connect()
    types = {name: kind.removesuffix("(3)") for name, kind in COLUMNS.items()}
    path = str(events).replace("'", "''")
    connection.execute("SET threads = 1; SET enable_progress_bar = false")
    connection.execute(f"CREATE VIEW events AS FROM read_json('{path}', format = 'newline_delimited', columns = {types})")
    return connection


def check_results(bench: Bench, sample: Path) -> None:
    bench.node.fill("sample", [sample])
    oracle = open_duckdb(sample)
    for query in QUERIES:
        lines = bench.bounded(topic_table("sample") + query.text).splitlines()
        found = [tuple(json.loads(line, parse_float=Decimal).values()) for line in lines]
        if problem := difference(found, oracle.execute(query.for_duckdb).fetchall()):
            sys.exit(f"sql: the result of {query.name} differs from DuckDB's: {problem}")


def compare_queries(bench: Bench, events: Path) -> None:
    print(f"queries: CPU seconds, compared with DuckDB {duckdb.__version__}", flush=True)
    connection = open_duckdb(events)
    for query in QUERIES:
        hashed = f"SELECT bit_xor(hash(COLUMNS(*))) FROM ({query.for_duckdb})"
        bench.compare(query.name, {"Millrace": partial(bench.cpu_once, topic_table("events") + discarding(query.text)),
                                   "DuckDB": partial(duckdb_cpu, connection, hashed)}, query.goal)


def committed_offset(node: Node, job: str) -> int:
    result = subprocess.run(node.command("group", "describe", job, "-o", "json"), capture_output=True, text=True, check=False)
    described = [] if result.returncode else json.loads(result.stdout)
    groups = described if isinstance(described, list) else [described]
    return sum(partition["committed_offset"] or 0 for group in groups for partition in group["partitions"]
               if partition["topic"] == "events")


def run_job(bench: Bench, query: Query, name: str) -> tuple[float, float]:
    """Return the CPU seconds of the worker and its job, and the seconds from submission to the first commit."""
    node, script = bench.node, bench.script(topic_table("events") + discarding(query.text))
    before, started = tree_cpu(bench.worker_pid), time.monotonic()

    def wait_for(goal: str, is_done: Callable[[], bool], interval: float) -> None:
        wait_until(f"{name} {goal}", is_done, TIMEOUT_SECONDS, interval=interval,
                   details=lambda: run(*node.command("job", "logs", name)))

    def is_idle() -> bool:
        cpu = tree_cpu(bench.worker_pid)
        time.sleep(0.5)
        return tree_cpu(bench.worker_pid) - cpu < 0.05

    run(*node.command("job", "submit", script, "--name", name, "--no-wait"), "--", "--lanes", "1")
    wait_for("commits", lambda: committed_offset(node, name) > 0, 0.02)
    first_commit = time.monotonic() - started
    wait_for("reads its input", lambda: committed_offset(node, name) >= bench.events, 0.2)
    # Rows may still be in a shuffle when the last input offset is committed.
    wait_for("is idle", is_idle, 0)
    cpu = tree_cpu(bench.worker_pid) - before
    run(*node.command("job", "cancel", name))
    return cpu, first_commit


def compare_jobs(bench: Bench, flink_python: str | None, events: Path, sample: Path) -> None:
    print("job: CPU seconds of an exactly-once job with one lane, including its worker", flush=True)
    first_commits: list[float] = []

    def job_cpu(query: Query) -> float:
        cpu, seconds = run_job(bench, query, f"{query.name}-{len(first_commits)}")
        first_commits.append(seconds)
        return cpu

    def flink_cpu(query: Query, source: Path) -> float:
        table = declaration(f"'connector' = 'filesystem', 'path' = 'file://{source}'")
        return flink.run(bench.script(table + discarding(query.text)), bench.node.work)[0]

    with ExitStack() as stack:
        if flink_python:
            flink = stack.enter_context(Peer("Flink_SQL", flink_python, "queries", 1, bench.node.work))
            print(f"Running Flink {flink.expect('ready')}", flush=True)
        for query in QUERIES:
            systems: dict[str, Callable[[], float]] = {"Millrace": partial(job_cpu, query)}
            if flink_python:
                flink_cpu(query, sample)
                systems["Flink"] = partial(flink_cpu, query, events)
            bench.compare(query.name, systems, 0.5)
    median = sorted(first_commits)[len(first_commits) // 2]
    print(f"  submission to first commit: median {median:.2f} s, {verdict(median, 2)}", flush=True)


def first_row(bench: Bench) -> None:
    times = []
    for _ in range(bench.repetitions):
        started = time.monotonic()
        command = bench.node.command("sql", "-o", "json", "SELECT auction, price FROM events WHERE kind = 2")
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            assert process.stdout
            timer = threading.Timer(TIMEOUT_SECONDS, process.kill)
            timer.start()
            line = process.stdout.readline()
            times.append(time.monotonic() - started)
            timer.cancel()
            process.kill()
            if not line:
                sys.exit(f"sql: the query printed no row: {process.communicate()[1].decode(errors='replace')}")
    print(f"first-row: {Spread.of(times)} s with schema inference, {verdict(Spread.of(times).median, 0.3)}", flush=True)


def python_call(bench: Bench) -> None:
    (bench.node.work / "simple.py").write_text("def add_one(value: int) -> int:\n    return value + 1\n", encoding="utf-8")
    table = topic_table("events") + "CREATE FUNCTION add_one AS 'simple.add_one' LANGUAGE PYTHON;\n"
    called, plain = (bench.cpu(table + discarding(f"SELECT {value} AS result FROM events"))
                     for value in ("add_one(kind)", "kind + 1"))
    cost = (called - plain) / bench.events * 1e6
    print(f"python: {cost:.2f} µs of CPU per call ({called:.2f} s, less {plain:.2f} s without), {verdict(cost, 1)}", flush=True)


def nexmark(bench: Bench, names: list[str]) -> None:
    events = nexmark_scripts.generate(bench.node, "nexmark", bench.events)
    print("nexmark: events per CPU-second (q13 without PostgreSQL's CPU)", flush=True)
    with nexmark_scripts.prepared(bench.node.work) as scripts:
        for name in names:
            cpu = bench.cpu(scripts.for_millrace(name, events), prepare=scripts.clear_output)
            print(f"  {name:<4}{bench.events / cpu:>12,.0f}  ({cpu:.2f} CPU-s)", flush=True)


def measure_flat_events(bench: Bench, sections: list[str], flink_python: str | None) -> None:
    events, sample = bench.node.work / "events.json", bench.node.work / "sample.json"
    write_events(events, bench.events)
    print(f"{bench.events:,} events, {events.stat().st_size / 1e6:.0f} MB, median of {bench.repetitions}", flush=True)
    bench.node.fill("events", [events])
    if "queries" in sections or "job" in sections:
        with events.open("rb") as file:
            sample.write_bytes(b"".join(itertools.islice(file, SAMPLE_EVENTS)))
        check_results(bench, sample)
    if "queries" in sections:
        compare_queries(bench, events)
    if "job" in sections:
        compare_jobs(bench, flink_python, events, sample)
    if "first-row" in sections:
        first_row(bench)
    if "python" in sections:
        python_call(bench)
    events.unlink()


@contextmanager
def cluster(events: int, repetitions: int, work: Path) -> Iterator[Bench]:
    directory = work / "node"
    try:
        run(MILLRACE, "local", "up", "--dir", directory, "--workers", "1")
        description = json.loads(run(MILLRACE, "local", "status", "--dir", directory, "-o", "json"))
        node = Node(description["bootstrap"]["plaintext"], description["nodes"][0]["pid"], work)
        yield Bench(node, description["workers"][0]["pid"], events, repetitions)
    finally:
        run(MILLRACE, "local", "down", "--dir", directory)
