"""Runs a workload on one system, and measures its CPU seconds."""
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path

from confluent_kafka import Producer

from Benchmarks.common.peers import Peer
from Benchmarks.common.pool_jobs import run_job
from Benchmarks.common.processes import BENCHMARKS, Node, cpu_by_process, run, tree_cpu
from Benchmarks.everyday.data import literal
from Benchmarks.sql.sql_runs import children_cpu
from Benchmarks.wide import data
from Benchmarks.wide.scripts import script
from Benchmarks.wide.workload import Input, Workload, result_directory, result_topic, save

PROGRAM = Path(__file__).with_name("program.py")
PARTITIONS = 4
# The fastest of these is the best other peer.
OTHERS = ("Sail", "DuckDB", "Python", "kcat")


def python_of(environment: str) -> str:
    return str(BENCHMARKS.parent / ".venv" / environment / "bin/python")


def create_topic(node: Node, topic: str) -> None:
    run(*node.command("topic", "create", topic, "--partitions", str(PARTITIONS)))


def fill_topics(node: Node, source: Input) -> None:
    """The partitions take turns, so that their times advance together."""
    producer = Producer({"bootstrap.servers": node.server, "queue.buffering.max.messages": 0})
    for table in ("events", "clicks", "lines"):
        create_topic(node, source.topic(table))
        for number, line in enumerate(source.lines(table)):
            producer.produce(source.topic(table), line, partition=number % PARTITIONS)
        producer.flush()
    (source.directory / "all.json").write_bytes(b"".join(path.read_bytes() for path in source.files("events")))


class Systems:
    """Each PySpark system starts at its first use, and then stays running."""

    def __init__(self, stack: ExitStack, node: Node, worker: int, builds: dict[str, Path], peers: list[str]) -> None:
        self.stack, self.node, self.worker, self.builds, self.peers = stack, node, worker, builds, peers
        self.running: dict[str, Peer] = {}

    def able(self, workload: Workload) -> list[str]:
        can_run = {"Spark": workload.program and workload.runs_on_spark, "Sail": workload.runs_on_sail,
                   "DuckDB": workload.duckdb, "Python": workload.plain, "kcat": workload.commands}
        # The worker belongs to the first build.
        builds = list(self.builds)[:1 if workload.is_job else None]
        return builds + [name for name in self.peers if can_run[name]]

    def measure(self, name: str, workload: Workload, source: Input, target: Path) -> float:
        """The broker's CPU time counts for the systems that use it."""
        result_directory(target).parent.mkdir(parents=True)
        if name in ("DuckDB", "Python"):
            return self.run_here(name, workload, source, target)
        if name in ("Spark", "Sail"):
            return self.run_program(name, workload, source, target)

        if workload.writes_topic:
            create_topic(self.node, result_topic(target))
        before = tree_cpu(self.node.pid)
        if workload.commands:
            cpu = self.run_command(name, workload.commands, source, target)
        elif workload.script:
            cpu = self.run_script(name, workload, source, target)
        else:
            cpu = self.run_program(name, workload, source, target)
        return cpu + tree_cpu(self.node.pid) - before

    def fetch_result(self, name: str, workload: Workload, target: Path, is_needed: bool) -> None:
        """Move a result from its topic to the directory."""
        if not workload.writes_topic or name not in (*self.builds, "kcat"):
            return
        if not is_needed:
            run(*self.node.command("topic", "delete", result_topic(target), "--yes"))
            return
        result_directory(target).mkdir(exist_ok=True)
        (result_directory(target) / "0.json").write_text("\n".join(self.node.take(result_topic(target))), encoding="utf-8")

    def start(self, name: str) -> Peer:
        python = python_of({"Spark": "pyspark", "Sail": "sail"}.get(name, "test"))
        launcher: list[str | Path] = [python]
        if name in self.builds:
            launcher = [self.builds[name] / "millrace", "spark", "submit", "--python", python, "-b", self.node.server]
        return Peer(name, python, "wide", 1, self.node.work, [*launcher, PROGRAM, name])

    def run_program(self, name: str, workload: Workload, source: Input, target: Path) -> float:
        if workload.is_cold:
            with self.start(name) as peer:
                peer.expect("ready")
                peer.run(source.directory, target)
                return peer.cpu()
        if name not in self.running:
            self.running[name] = self.stack.enter_context(self.start(name))
            self.running[name].expect("ready")
        if name != "Spark":
            return self.running[name].run(source.directory, target)[0]

        # Spark does not collect the CPU time of a Python worker that exits, so each process is measured separately.
        before = cpu_by_process(self.running[name].process.pid)
        self.running[name].run(source.directory, target)
        return sum(cpu - before.get(pid, 0) for pid, cpu in cpu_by_process(self.running[name].process.pid).items())

    def run_script(self, name: str, workload: Workload, source: Input, target: Path) -> float:
        (path := target / "query.sql").write_text(script(source, workload.script or "", result_topic(target)), encoding="utf-8")
        if workload.is_job:
            topics = tuple(source.topic(table) for table in ("events", "clicks") if table in (workload.script or ""))
            return run_job(self.node, self.worker, f"job-{result_topic(target)}".lower().replace("_", "-"), topics, path, [])
        before = children_cpu()
        run(self.builds[name] / "millrace", "sql", "--bounded", "-f", path, "-b", self.node.server)
        return children_cpu() - before

    def run_command(self, name: str, commands: tuple[str, str], source: Input, target: Path) -> float:
        values = {"TOPIC": result_topic(target), "EVENTS": source.topic("events"), "FILE": str(source.directory / "all.json")}
        words = [values.get(word, word) for word in commands[name == "kcat"].split()]
        result_directory(target).mkdir()
        before = children_cpu()
        with (result_directory(target) / "0.json").open("wb") as output:
            program = "kcat" if name == "kcat" else self.builds[name] / "millrace"
            subprocess.run([program, *words, "-b", self.node.server], stdout=output, check=True)
        return children_cpu() - before

    @staticmethod
    def run_here(name: str, workload: Workload, source: Input, target: Path) -> float:
        database, query = data.with_views(source), workload.duckdb or ""
        if query.endswith(".sql"):
            query = (source.directory / query).read_text(encoding="utf-8")
        result_directory(target).mkdir()
        before = time.process_time()
        if name == "Python" and workload.plain:
            save(target, workload.plain(source))
        else:
            database.execute(f"COPY ({query}) TO {literal(result_directory(target) / '0.parquet')}")
        return time.process_time() - before
