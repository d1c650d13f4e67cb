"""Compares pyspark.ml with results that were recorded on Apache Spark, and prints each difference.

    export PYTHONPATH=..
    millrace spark submit ml_cases.py compare [PATTERN...]
    .venv/pyspark/bin/python ml_cases.py record [PATTERN...]

A pattern is a regular expression for the start of a case's name; `list` prints the names, and `show` the results. The cases
`spark3/NAME` and `spark4/NAME` load a model that Spark saved, and `spark3-stream/NAME` and `spark4-stream/NAME` apply it to a
stream. `record-models` replaces the archive of the running Spark's major version; run it with pyspark 3.5 and 4.3.
`save DIRECTORY` writes the same models and their results, and `load DIRECTORY` compares them, on either engine.
"""
import functools
import importlib
import json
import lzma
import os
import re
import sys
import tarfile
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F
from spark import ml_data, ml_models
from spark.ml_scenarios import SCENARIOS
from spark.ml_stages import STAGES
from spark.ml_values import EXACT, Observations, compare, is_failure, observe

RECORDED = Path(__file__).resolve().with_name("recorded")
RESULTS = RECORDED / "ml_cases.json.xz"
SAVED = [name for name, stage in STAGES.items() if stage.is_saved]
# Patterns for the name of a case and of a value, where Millrace differs on purpose.
ACCEPTED = [
    # A batch takes the size from its first row. Spark fails.
    ("VectorAssembler-keep-without-size", "rows"),
    # As with Spark Connect, the client chooses the uid of these models.
    (".*-from-(labels|arrays|vocabulary)", "repr"),
    # Classic Spark does not save these.
    ("CrossValidator-pipeline", "loaded stdMetrics"),
    # Spark takes the default from its host.
    ("(.*/)?StopWordsRemover.*", "parameter locale"),
    # A seed that is not set comes from the hash function of the client's process.
    ("(.*/)?(DecisionTree|GBT).*", "parameter seed"),
]
# Spark 3.5 and 4.3 fit the same models here, but give other results. Those of 4.3 are expected.
CHANGED_IN_SPARK_4 = {
    "VectorAssembler-types": ["rows"], "Pipeline-nested": ["rows"], "VectorSizeHint-skip": ["schema"],
    "GBTRegressor-default": ["schema"], "VectorIndexer-default": ["categoryMaps"],
    "VectorIndexer-unseen-keep": ["categoryMaps", "schema"]}
# These settings only make the small jobs of classic Spark faster.
CLASSIC = {"spark.master": "local[1]", "spark.ui.enabled": "false", "spark.ui.showConsoleProgress": "false",
           "spark.sql.shuffle.partitions": "1", "spark.sql.adaptive.enabled": "false", "spark.sql.codegen.wholeStage": "false",
           "spark.sql.codegen.factoryMode": "NO_CODEGEN", "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1",
           "spark.driver.host": "127.0.0.1", "spark.log.level": "OFF"}


class Case(NamedTuple):
    run: Callable[[], Observations]
    expected: Callable[[], dict[str, Any]]
    tolerance: float = EXACT


@functools.cache
def recorded() -> dict[str, Any]:
    return json.loads(lzma.decompress(RESULTS.read_bytes())) if RESULTS.exists() else {}


@functools.cache
def unpacked(version: str) -> Path:
    with tarfile.open(RECORDED / f"ml_models_{version}.tar.xz") as archive:
        archive.extractall(ml_data.temporary(version))
    return Path(ml_data.temporary(version))


@functools.cache
def index(directory: Path) -> dict[str, Any]:
    """The class and the results of each model in the directory."""
    return json.loads((directory / "results.json").read_text())


def results_of(directory: Path, name: str) -> dict[str, Any]:
    changed = CHANGED_IN_SPARK_4.get(name, []) if directory.name == "spark3" else []
    return index(directory)[name]["results"] | {what: results_of(unpacked("spark4"), name)[what] for what in changed}


def model_class(directory: Path, name: str) -> Any:
    module, _, kind = index(directory)[name]["class"].rpartition(".")
    return getattr(importlib.import_module(module), kind)


def load(directory: Path, name: str) -> Any:
    return model_class(directory, name).load(str(directory / name))


def streamed(result: DataFrame, data: DataFrame) -> dict[str, list[Any]]:
    columns, rows = ml_models.changed_columns(result, data), []
    writer = result.select(columns).writeStream.foreachBatch(lambda batch, _: rows.extend(batch.collect()))
    writer.trigger(availableNow=True).start().awaitTermination()
    return ml_models.by_column(columns, rows)


def from_files(data: DataFrame) -> DataFrame:
    path = ml_data.temporary(os.urandom(4).hex())
    data.write.parquet(path)
    return ml_data.session().readStream.schema(data.schema).parquet(path)


def from_topic(data: DataFrame) -> DataFrame:
    topic = f"reviews-{os.urandom(4).hex()}"
    data.select(F.to_json(F.struct("*")).alias("value")).write.format("kafka").option("topic", topic).save()
    records = ml_data.session().readStream.format("kafka").options(subscribe=topic, startingOffsets="earliest").load()
    return records.select(F.from_json(F.col("value").cast("string"), data.schema).alias("row")).select("row.*")


def batch_case(directory: Callable[[], Path], name: str) -> Case:
    def run() -> Observations:
        yield from ml_models.loaded(STAGES[name], load(directory(), name))
    return Case(run, lambda: results_of(directory(), name))


def stream_case(directory: Callable[[], Path], name: str, source: Callable[[DataFrame], DataFrame]) -> Case:
    def run() -> Observations:
        data = STAGES[name].input()
        yield "rows", lambda: streamed(load(directory(), name).transform(source(data)), data)
    return Case(run, lambda: {"rows": results_of(directory(), name)["rows"]})


def fit_cases() -> dict[str, Case]:
    runs = {name: (functools.partial(ml_models.fitted, stage), stage.tolerance) for name, stage in STAGES.items()
            if stage.tolerance}
    return {name: Case(run, lambda name=name: recorded()[name], tolerance)
            for name, (run, tolerance) in (runs | SCENARIOS).items()}


def all_cases() -> dict[str, Case]:
    cases = fit_cases()
    for version in "spark3", "spark4":
        directory = functools.partial(unpacked, version)
        cases |= {f"{version}/{name}": batch_case(directory, name) for name in SAVED}
        cases |= {f"{version}-stream/{name}": stream_case(directory, name, from_files) for name in SAVED}
        cases |= {f"{version}-topic/{name}": stream_case(directory, name, from_topic)
                  for name in ("Pipeline-text", "Pipeline-forest")}
    return cases


def select(cases: dict[str, Case], patterns: tuple[str, ...]) -> dict[str, Case]:
    for pattern in patterns:
        assert any(re.match(pattern, name) for name in cases), f"no case matches {pattern}"
    return {name: case for name, case in cases.items() if not patterns or any(re.match(pattern, name) for pattern in patterns)}


def is_accepted(name: str, what: str) -> bool:
    return any(re.fullmatch(case, name) and re.fullmatch(value, what) for case, value in ACCEPTED)


def brief(value: Any) -> str:
    text = json.dumps(value, ensure_ascii=False)
    return text if len(text) <= 400 else f"{text[:400]}… ({len(value)} items)"


def differences(name: str, case: Case) -> list[tuple[str, Any, Any]]:
    """The first difference of each value: its place, and the results of Spark and of this session."""
    expected, got = case.expected(), observe(case.run())
    if "setup" in expected or "setup" in got:
        # What Spark rejects in a constructor or a fit can be rejected by the transform, and the reverse.
        both_fail = all(is_failure(each.get("setup") or each.get("rows")) for each in (expected, got))
        return [] if both_fail else [("setup", expected.get("setup", "no error"), got.get("setup", "no error"))]

    # Without rows, there is no schema to report.
    names = [what for what in expected if what in got or not is_failure(got.get("rows"))]
    names = [what for what in names if not is_accepted(name, what)]
    return [first for what in names for first in compare(what, expected[what], got.get(what), case.tolerance)[:1]]


def report(cases: dict[str, Case]) -> int:
    """Print the first difference of each value, and return the number of cases that differ."""
    failed = 0
    for name, case in cases.items():
        found = differences(name, case)
        for what, wanted, value in found:
            print(f"{name}: {what}\n    expected {brief(wanted)}\n    got      {brief(value)}", flush=True)
        failed += bool(found)
    print(f"{failed} of {len(cases)} cases differ")
    return failed


def save(directory: Path) -> None:
    entries = {}
    for name in SAVED:
        stage = STAGES[name]
        model = stage.model()
        model.save(str(directory / name))
        results = observe(ml_models.loaded(stage, type(model).load(str(directory / name))))
        # These rows also show a loss between the fit and the file.
        results |= observe(ml_models.output(model, stage.input()))
        assert "setup" not in results and not is_failure(results["rows"]), f"{name}: {results}"
        entries[name] = {"class": f"{type(model).__module__}.{type(model).__name__}", "results": results}
    (directory / "results.json").write_text(json.dumps(entries))


def record_models() -> None:
    directory = Path(ml_data.temporary("models"))
    save(directory)
    with tarfile.open(RECORDED / f"ml_models_spark{ml_data.session().version[0]}.tar.xz", "w:xz") as archive:
        for path in sorted(directory.iterdir()):
            archive.add(path, path.name)


def record(cases: dict[str, Case]) -> None:
    assert ml_data.is_classic(), "record with the full pyspark package, and not with millrace spark submit"
    results = {name: recorded()[name] for name in fit_cases() if name in recorded()}
    for name, case in cases.items():
        results[name] = observe(case.run())
        errors = [f"    {what}: {value['error']}" for what, value in results[name].items() if is_failure(value)]
        print(name, *errors, sep="\n", flush=True)
    RESULTS.write_bytes(lzma.compress(json.dumps(results, sort_keys=True).encode()))


def run(command: str, arguments: tuple[str, ...]) -> int:
    if command == "compare":
        return report(select(all_cases(), arguments))
    if command == "load":
        cases = {name: batch_case(lambda: Path(arguments[0]).resolve(), name) for name in SAVED}
        return report(select(cases, arguments[1:]))
    if command == "show":
        for name, case in select(all_cases(), arguments).items():
            print(name, *(f"\n    {what}: {brief(value)}" for what, value in observe(case.run()).items()))
    elif command == "save":
        save(Path(arguments[0]).resolve())
    elif command == "record":
        record(select(fit_cases(), arguments))
    elif command == "record-models":
        record_models()
    else:
        sys.exit(__doc__)
    return 0


def main(command: str = "", *arguments: str) -> None:
    if command == "list":
        print(*select(all_cases(), arguments), sep="\n")
        return
    warnings.simplefilter("ignore")
    if "SPARK_REMOTE" not in os.environ:
        os.environ |= {"PYSPARK_PYTHON": sys.executable, "SPARK_LOCAL_IP": "127.0.0.1"}
        functools.reduce(lambda builder, pair: builder.config(*pair), CLASSIC.items(), SparkSession.builder).getOrCreate()
    sys.exit(bool(run(command, arguments)))


if __name__ == "__main__":
    main(*sys.argv[1:])
