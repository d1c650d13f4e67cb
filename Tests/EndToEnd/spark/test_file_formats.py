"""The reads and writes of file_cases.py give the results that were recorded on Apache Spark."""
import itertools
from pathlib import Path

import pytest
from spark.file_cases import CASES, TIME_ZONE

ADVICE = {"line_breaks_without_multiLine": "set the option multiLine", "doubled_quotes": "set the option escape"}


@pytest.fixture(scope="module")
def spark_flags():
    return [f"--conf=spark.sql.session.timeZone={TIME_ZONE}"]


@pytest.fixture(scope="module")
def recorded():
    """The whole recording, divided between the cases."""
    text = Path(__file__).with_name("file_cases.txt").read_text()
    starts = [f"\n{text}".index(f"\n{start}") for start, _ in CASES.values()]
    assert starts[0] == 0
    return {name: text[start:end] for name, (start, end) in zip(CASES, itertools.pairwise([*starts, None]), strict=True)}


@pytest.mark.core
@pytest.mark.parametrize("name", list(CASES))
def test_reads_and_writes_match_spark(spark, spark_server, recorded, capsys, name):
    _, function = CASES[name]
    function(spark)

    assert capsys.readouterr().out == recorded[name]
    if name in ADVICE:
        assert ADVICE[name] in spark_server.output()
