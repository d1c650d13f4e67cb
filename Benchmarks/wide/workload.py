"""The registry of workloads, and what a workload gets."""
import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from Benchmarks.everyday import run

TRIGGERS = 8
FEATURES = [f"f{number}" for number in range(20)]
CLICKS = "click long, event long, ts timestamp"
# The watermark passes this time before the input ends, so every system emits the windows up to it.
LAST_WINDOW = "TIMESTAMP '2026-03-01 02:30:00'"
Rows = Iterable[Sequence[object]]


@dataclass(frozen=True)
class Input:
    """The tables of one size. The name of their directory is the number of events."""

    directory: Path

    @property
    def records(self) -> int:
        return int(self.directory.name)

    def topic(self, table: str) -> str:
        return f"{table}-{self.records}"

    def files(self, table: str) -> list[Path]:
        return sorted((self.directory / table).iterdir())

    def batches(self, table: str) -> Iterator[list[str]]:
        return (path.read_text(encoding="utf-8").splitlines() for path in self.files(table))

    def lines(self, table: str) -> Iterator[str]:
        return (line for batch in self.batches(table) for line in batch)


def result_directory(target: Path) -> Path:
    return target / "tables/result"


def result_topic(target: Path) -> str:
    return f"{target.name}-{target.parents[1].name}-{target.parent.name}"


def save(target: Path, rows: Rows) -> None:
    result_directory(target).mkdir(parents=True, exist_ok=True)
    lines = (json.dumps({f"c{position}": value for position, value in enumerate(row)}) + "\n" for row in rows)
    (result_directory(target) / "0.json").write_text("".join(lines), encoding="utf-8")


@dataclass(frozen=True)
class Run(run.Run):
    """Spark's package has no connector for Kafka, so there it uses JSON files in place of topics."""

    is_millrace: bool

    @property
    def input(self) -> Input:
        return Input(self.source)

    def save(self, rows: Rows) -> None:
        save(self.target, rows)

    def file_stream(self, table: str = "events", schema: str = run.FLAT) -> DataFrame:
        return self.spark.readStream.schema(schema).option("maxFilesPerTrigger", 1).json(str(self.source / table))

    def topic_stream(self, table: str = "events", schema: str = run.FLAT) -> DataFrame:
        if not self.is_millrace:
            return self.file_stream(table, schema)
        limit = self.input.records // TRIGGERS // (2 if table == "clicks" else 1)
        options = {"subscribe": self.input.topic(table), "startingOffsets": "earliest", "maxOffsetsPerTrigger": limit}
        records = self.spark.readStream.format("kafka").options(**options).load()
        return records.select(F.from_json(F.col("value").cast("string"), schema).alias("row")).select("row.*")

    def write_topic(self, stream: DataFrame) -> None:
        if not self.is_millrace:
            return self.finish(stream.writeStream.format("json").option("path", str(result_directory(self.target))))
        records = stream.select(F.to_json(F.struct("*")).alias("value"))
        self.finish(records.writeStream.format("kafka").option("topic", result_topic(self.target)))


Program = Callable[[Run], None]
Plain = Callable[[Input], Rows]


@dataclass(frozen=True)
class Workload:
    """A PySpark program, and what its peers run."""

    group: str
    program: Program | None
    # An untuned workload is excluded from profiling and tuning, so that its figure predicts those of other programs.
    is_untuned: bool = False
    duckdb: str | None = None
    # The same work in a plain Python loop, or in scikit-learn or SciPy.
    plain: Plain | None = None
    runs_on_sail: bool = False
    # Whether each run starts its system.
    is_cold: bool = False
    # Whether Millrace's result is in `result_topic`.
    writes_topic: bool = False
    # A query that Millrace runs in place of the program, in the shell or as a job.
    script: str | None = None
    is_job: bool = False
    # The arguments of `millrace` and of kcat, in which TOPIC, EVENTS and FILE are replaced.
    commands: tuple[str, str] | None = None
    # Whether Spark's package can run the program.
    runs_on_spark: bool = True


WORKLOADS: dict[str, Workload] = {}


@dataclass(frozen=True)
class Group:
    """Registers programs under their names."""

    name: str
    runs_on_sail: bool = False

    def __call__(self, duckdb: str | None = None, plain: Plain | None = None, *, is_untuned: bool = False, is_cold: bool = False,
                 writes_topic: bool = False, runs_on_spark: bool = True) -> Callable[[Program], Program]:
        def register(program: Program) -> Program:
            WORKLOADS[program.__name__] = Workload(self.name, program, is_untuned, duckdb, plain, self.runs_on_sail, is_cold,
                                                   writes_topic, runs_on_spark=runs_on_spark)
            return program

        return register
