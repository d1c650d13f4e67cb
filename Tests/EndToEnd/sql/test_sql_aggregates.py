"""Collections, percentiles, sketches, window frames and aggregate functions in Python."""
import json
import os

import pytest

# An aggregate that kills its job's process once.
MODULE = """\
import os, signal

class Seen:
    def create_accumulator(self): return []
    def accumulate(self, seen, n: int):
        seen.append(n)
        if n == 500 and not os.path.exists(MARKER):
            open(MARKER, "w").close()
            os.kill(os.getppid(), signal.SIGKILL)
    def get_value(self, seen) -> list[int]: return sorted(seen)
"""


def numbers(last, rate):
    return (f"CREATE TABLE g (n BIGINT, t AS PROCTIME()) WITH ('connector' = 'datagen', 'rows-per-second' = '{rate}', "
            f"'fields.n.kind' = 'sequence', 'fields.n.start' = '1', 'fields.n.end' = '{last}');")


def test_aggregates_and_frames_match_duckdb(script):
    script("sql_frames.py", timeout=300)


@pytest.mark.slow
def test_more_frames_and_large_partitions(script):
    script("sql_frames.py", "--rounds", "6", "--large", timeout=900)


def test_python_aggregates_and_series(script):
    script("sql_python_aggregates.py", timeout=300)


def test_python_accumulator_has_each_row_once_through_a_kill(millrace, cluster, directory, run):
    address = ["-b", cluster(workers=1).description["bootstrap"]["plaintext"]]
    (directory / "faults.py").write_text(f"MARKER = {str(directory / 'markers/killed')!r}\n{MODULE}")
    (directory / "markers").mkdir()
    os.chmod(directory / "markers", 0o777)
    results = """CREATE TABLE results (k INT, c BIGINT, seen ARRAY<BIGINT>, middle DOUBLE, PRIMARY KEY (k) NOT ENFORCED)
        WITH ('connector' = 'upsert-kafka', 'topic' = 'results', 'key.format' = 'json', 'value.format' = 'json');"""
    (directory / "job.sql").write_text(f"CREATE FUNCTION seen AS 'faults.Seen' LANGUAGE PYTHON; {numbers(700, 400)} {results}"
                                       "INSERT INTO results SELECT 0, COUNT(*), seen(n), MEDIAN(n) FROM g")
    run(millrace, "topic", "create", "results", "--partitions", "1", "--config", "cleanup.policy=compact", *address)
    # The kill can happen while the command waits for the job to start.
    submitted = run(millrace, "job", "submit", *address, directory / "job.sql", status=None)
    assert "Submitted" in submitted.stdout + submitted.stderr, submitted.stderr
    # This follows the topic until the last result arrives.
    last = """CREATE TABLE r (c BIGINT, seen ARRAY<BIGINT>, middle DOUBLE)
        WITH ('connector' = 'kafka', 'topic' = 'results', 'format' = 'json'); SELECT * FROM r WHERE c >= 700 LIMIT 1"""
    found = json.loads(run(millrace, "sql", "-o", "json", *address, last).stdout)["row"]
    assert found == {"c": 700, "seen": list(range(1, 701)), "middle": 350.5}
    assert (directory / "markers/killed").exists()


def test_expiry_emits_a_row_that_waits_for_a_later_one(millrace, run):
    """Each partition has one row. The input outlasts the test, so only the TTL can end a partition."""
    query = "SELECT LEAD(n, 1, -1) OVER (PARTITION BY n ORDER BY t) AS next FROM g LIMIT 1"
    result = run(millrace, "sql", "-o", "json", f"SET 'table.exec.state.ttl' = '100 ms'; {numbers(10**9, 20)} {query}")
    assert json.loads(result.stdout)["row"] == {"next": -1}


@pytest.mark.parametrize(("call", "expected"), [("LAG(n, -1) OVER w - n", [1, 1, 1]), ("LEAD(n, -1) OVER w - n", [None, -1, -1]),
                                                ("SUM(n - LAG(n) OVER w) OVER w", [None, 1, 2])])
def test_negative_offsets_and_nested_calls_on_a_stream(millrace, run, call, expected):
    query = f"SELECT {call} AS v FROM g WINDOW w AS (ORDER BY t, n ROWS UNBOUNDED PRECEDING) LIMIT 3"
    result = run(millrace, "sql", "-o", "json", f"{numbers(10**9, 20)} {query}")
    assert [json.loads(line)["row"]["v"] for line in result.stdout.splitlines()] == expected
