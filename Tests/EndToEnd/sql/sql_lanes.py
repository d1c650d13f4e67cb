"""Bounded queries give the same rows, counts and messages with one lane and with four, also when they spill."""
import argparse
import json
import re
import traceback
from collections import Counter
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq

from sql_support import SQL

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--only", help="run the cases whose names match this regular expression")
options = parser.parse_args()
sql, root, cases = SQL(options), Path(options.dir).resolve(), []
case = cases.append
# A piece of the input has a 32nd of the budget.
TINY = ("--memory-mb", "1")
MODES = [("--lanes", "1"), ("--lanes", "4", *TINY)]
COUNT = 8000
ROWS = [{"n": n, "k": n * 7919 % 6007, "s": f"{n * 7919 % 6007:0120}"} for n in range(COUNT)]
COLUMNS = "n BIGINT, k BIGINT, s STRING"


def table(name, columns=COLUMNS, form="json"):
    return (f"CREATE TABLE {name} ({columns}) "
            f"WITH ('connector' = 'filesystem', 'path' = '{root / name}', 'format' = '{form}');\n")


def lines(name, rows, columns=COLUMNS):
    (root / name).write_text("".join(json.dumps(row) + "\n" for row in rows))
    return table(name, columns)


def same(script, *flags, status=0, modes=MODES):
    """The lines of standard output and the messages, which must not depend on the mode."""
    outcomes = []
    for mode in modes:
        result = sql.run(script, "--bounded", *flags, *mode)
        assert result.returncode == status, (mode, result.stderr)
        outcomes.append((result.stdout.splitlines() if status == 0 else [], re.sub(r" \([\d.]+ s\)", "", result.stderr)))
        assert outcomes[-1][1] == outcomes[0][1], (mode, outcomes[0][1], outcomes[-1][1])
        assert outcomes[-1][0] == outcomes[0][0], (mode, script)
    return outcomes[0]


def rows(script, **more):
    return [json.loads(line) for line in same(script, "-o", "json", **more)[0]]


T = lines("t", ROWS)


@case
def rows_keep_their_order():
    assert rows(T + "SELECT * FROM t", modes=[*MODES, TINY]) == ROWS
    text, summary = same(T + "SELECT n FROM t WHERE n % 3 = 0")
    assert [int(line) for line in text[2:]] == list(range(0, COUNT, 3)) and f"{COUNT} records read" in summary
    printed = same(T + "CREATE TABLE p (n BIGINT) WITH ('connector' = 'print'); INSERT INTO p SELECT n FROM t")[0]
    assert printed == [f"+I[{n}]" for n in range(COUNT)]
    sql.topic("single", [(None, row) for row in ROWS], batch=50)
    assert rows("SELECT n FROM single") == [{"n": n} for n in range(COUNT)]


@case
def updating_results_spill():
    last, counts = {row["s"]: row["n"] for row in ROWS}, Counter(row["s"] for row in ROWS)
    assert rows(T + "SELECT s, COUNT(*) AS c, LAST_VALUE(n) AS n FROM t GROUP BY s") == [
        {"s": s, "c": counts[s], "n": last[s]} for s in sorted(last)]
    joined = rows(T + "SELECT a.n, a.s, b.n AS m FROM t a LEFT JOIN t b ON a.n = b.n + 100")
    assert joined == [{"n": row["n"], "s": row["s"], "m": row["n"] - 100 if row["n"] >= 100 else None} for row in ROWS]
    # The spill files cannot be created there.
    result = sql.run(T + "SELECT * FROM t a LEFT JOIN (VALUES (1)) AS v (x) ON n = x", "--bounded", *TINY,
                     env={"TMPDIR": "/proc/none", "MILLRACE_STATE_DIR": ""})
    assert result.returncode == 1 and "/proc/none" in result.stderr, result.stderr


@case
def upserts_spill():
    for number, query in enumerate(["SELECT s, n FROM t", "SELECT s, MAX(n) FROM t GROUP BY s",
                                    "SELECT s, MAX(n) FROM t GROUP BY s, k"]):
        sink = (f"CREATE TABLE u (s STRING, n BIGINT, PRIMARY KEY (s) NOT ENFORCED) WITH ('connector' = 'upsert-kafka', "
                f"'topic' = 'u{number}', 'key.format' = 'json', 'value.format' = 'json');")
        assert sql.rows(T + sink + f"INSERT INTO u {query}", *MODES[1]) == []
        written = sql.rows(f"SELECT s, n FROM u{number}")
        assert sorted((row["s"], row["n"]) for row in written) == sorted({row["s"]: row["n"] for row in ROWS}.items())


@case
def messages_name_the_first_row():
    broken = lines("broken", [{**row, "k": "x"} if row["n"] in (5000, 5300) else row for row in ROWS])
    assert "broken:5001" in same(broken + "SELECT k FROM broken", status=1)[1]
    assert "2 bad" in same("SET 'pipeline.bad-records' = 'dead-letter';" + broken + "SELECT SUM(k) FROM broken")[1]
    assert rows(broken + "SELECT n, k FROM broken WHERE n > 900 LIMIT 1", modes=MODES[1:]) == [{"n": 901, "k": ROWS[901]["k"]}]
    rare = lines("rare", [{"first": 1, **ROWS[0]}, *ROWS[1:]], COLUMNS + ", `first` INT, missing INT")
    warnings = same(rare + "SELECT SUM(`first`), SUM(missing) FROM rare")[1]
    assert warnings.count("no record so far") == 1 and "'missing'" in warnings, warnings


@case
def late_rows_stay_the_same():
    times = [{"t": (n - 500 * (n % 97 == 0)) * 1000 + 10**6, **row} for n, row in enumerate(ROWS)]
    timed = lines("timed", times, "s STRING, t BIGINT, ts AS TO_TIMESTAMP_LTZ(t, 3), WATERMARK FOR ts AS ts")
    text, summary = same(timed + "SELECT COUNT(*) AS c FROM TABLE(TUMBLE(TABLE timed, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) "
                         "GROUP BY window_start, window_end, s ORDER BY c", "-o", "json")
    late = len(range(97, COUNT, 97))
    assert len(text) == COUNT - late and f" {late} late" in summary, summary


@case
def lanes_share_parquet_row_groups():
    count = 140_000
    pq.write_table(pa.table({"n": range(count)}), root / "numbers", row_group_size=70_000)
    numbers = table("numbers", "n BIGINT, missing INT", "parquet")
    # With a LIMIT, each lane gets a part of a row group.
    for limit in "", " LIMIT 100":
        text, messages = same(numbers + "SELECT n, missing FROM numbers WHERE n % 5000 = 1" + limit, "-o", "json")
        assert [json.loads(line)["n"] for line in text] == list(range(1, count, 5000))
        assert messages.count("has no column") == 1 and f"{count} records read" in messages, messages
    assert "record 139001 of table numbers" in same(numbers + "SELECT SUM(1 / (n - 139000)) FROM numbers", status=1)[1]


@case
def python_functions_run_in_all_lanes():
    (root / "pids.py").write_text("import os\n\ndef pid(n: int) -> int:\n    return os.getpid()\n")
    found = sql.rows(T + "CREATE FUNCTION pid AS 'pids.pid' LANGUAGE PYTHON; SELECT n, pid(n) AS pid FROM t", *MODES[1])
    assert [row["n"] for row in found] == list(range(COUNT)) and len({row["pid"] for row in found}) == 4


selected, failures = [function for function in cases if re.search(options.only or "", function.__name__)], 0
for function in selected:
    try:
        function()
    except Exception:
        failures += 1
        print(f"{function.__name__} failed: {traceback.format_exc()}")
assert selected and not failures, f"{failures} of {len(selected)} cases failed"
print(f"{len(selected)} cases: ok")
