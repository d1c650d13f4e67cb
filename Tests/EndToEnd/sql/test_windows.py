"""Aggregate functions, windows and OVER give the rows that simple models in Python give."""
import json
import queue
import random
import re
import statistics
import subprocess
import threading
import time
from collections import defaultdict
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from zoneinfo import ZoneInfo

import pytest
from confluent_kafka import Producer

from sql.sql_support import difference

pytestmark = pytest.mark.core

MODES = [("1", {}), ("3", {"MILLRACE_SQL_REPLAY": "20,4"})]
EPOCH = datetime(2024, 1, 1)


def table(name, columns):
    return f"CREATE TABLE {name} ({columns}) WITH ('connector' = 'kafka', 'topic' = '{name}', 'format' = 'json');\n"


def check(sql, script, expected):
    for lanes, env in MODES:
        problem = difference([row.values() for row in sql.rows(script, "--lanes", lanes, env=env)], expected)
        assert not problem, f"{lanes} lanes: {problem}\n{script}"


def check_error(sql, script, text, *flags):
    result = sql.run(script, *flags)
    assert result.returncode == 1 and text in result.stderr, (result.returncode, result.stderr, script)


def grouped(pairs):
    groups = defaultdict(list)
    for key, value in pairs:
        groups[key].append(value)
    return groups.items()


def at(seconds):
    return EPOCH + timedelta(seconds=seconds)


def generate_events():
    """Times are up to 15 seconds out of order. Each event has the watermark at its arrival."""
    rng = random.Random(1)
    events = [{"k": rng.randrange(4), "t": number - rng.choice([0, 0, 0, 1, 4, 15]), "v": rng.randrange(-20, 50),
               "s": rng.choice([None, "", "a", "b", "ü"])} for number in range(20, 140)]
    for index, event in enumerate(events):
        event["watermark"] = max((earlier["t"] - 2 for earlier in events[:index]), default=-1000)
    return events


EVENTS = generate_events()
COLUMNS = "k INT, v INT, s STRING, ts TIMESTAMP(3)"
UNTIMED = table("events", COLUMNS)
TIMED = table("events", COLUMNS + ", WATERMARK FOR ts AS ts - INTERVAL '2' SECOND")
ORDERED = "FIRST_VALUE(s){0}, LAST_VALUE(s){0}, LISTAGG(s, '|'){0}"


@pytest.fixture(scope="module", autouse=True)
def events_topic(sql):
    """One partition, so that the order of arrival is known."""
    sql.topic("events", [(None, {**event, "ts": at(event["t"]).isoformat()}) for event in EVENTS], batch=7)


def ordered(events):
    texts = [event["s"] for event in events if event["s"] is not None]
    return (texts[0], texts[-1], "|".join(texts)) if texts else (None, None, None)


def test_variances(sql):
    expected = [(k, statistics.stdev(vs), statistics.pstdev(vs), float(statistics.variance(vs)), int(statistics.pvariance(vs)),
                 round(Decimal(statistics.pstdev(vs)), 6), float(statistics.pvariance(set(vs))), 0.0)
                for k, vs in grouped((event["k"], event["v"]) for event in EVENTS)]
    # The large offset makes a plain sum of squares lose every digit.
    check(sql, UNTIMED + """SELECT k, STDDEV_SAMP(x), STDDEV_POP(x), VAR_SAMP(x), VAR_POP(v),
        STDDEV_POP(CAST(v AS DECIMAL(9, 2))),
        VAR_POP(DISTINCT x), STDDEV_POP(k * 1e-1) FROM (SELECT *, v + 1e9 AS x FROM events) GROUP BY k""", expected)
    check(sql, "SELECT STDDEV_SAMP(x), VAR_POP(x) FROM (VALUES (2e0)) AS t (x)", [(None, 0.0)])


def test_functions_that_depend_on_order(sql):
    check(sql, UNTIMED + f"SELECT k, {ORDERED.format('')}, LISTAGG(DISTINCT s) FROM events GROUP BY k",
          [(k, *ordered(events), ",".join(dict.fromkeys(event["s"] for event in events if event["s"] is not None)))
           for k, events in grouped((event["k"], event) for event in EVENTS)])


def test_retractions(sql):
    changes = [(1, "a", "NaN"), (2, "b", 1e30), (3, "c", 0.25), (4, "d", "Infinity"), (5, "e", 0.5), (6, "f", -7)]
    records = [(json.dumps({"k": k}), {"k": k, "s": s, "x": str(x)}) for k, s, x in changes]
    padding = [(json.dumps({"k": 7}), {"k": 7, "s": None, "x": None})] * 60
    sql.topic("changes", records + padding + [(json.dumps({"k": k}), None) for k in (4, 1, 6, 2)], batch=3)
    check(sql, """CREATE TABLE changes (k INT, s STRING, x STRING, PRIMARY KEY (k) NOT ENFORCED)
        WITH ('connector' = 'upsert-kafka', 'topic' = 'changes', 'key.format' = 'json', 'value.format' = 'json');"""
          f"SELECT {ORDERED.format('')}, SUM(y), MAX(y), MIN(s) FROM (SELECT s, CAST(x AS DOUBLE) AS y FROM changes)",
          [("c", "e", "c|e", 0.75, 0.5, "c")])


def test_overflow_depends_only_on_the_result(sql):
    largest, nines = 2 ** 63 - 1, "9" * 38
    rows = sql.rows(f"SELECT SUM(x) AS s, AVG(x) AS a FROM (VALUES ({largest}), ({largest}), (-{largest})) AS t (x)")
    assert rows == [{"s": largest, "a": largest // 3}]
    rows = sql.rows(f"SELECT SUM(x) AS s FROM (VALUES ({nines}), ({nines}), (-{nines})) AS t (x)")
    assert rows == [{"s": int(nines)}]
    for value in (largest, nines):
        check_error(sql, f"SELECT SUM(x) FROM (VALUES ({value}), ({value})) AS t (x)", "overflow", "--bounded")


def test_scalar_subquery_with_several_rows_fails(sql):
    check_error(sql, UNTIMED + "SELECT (SELECT v FROM events)", "more than one row", "--bounded")


@pytest.mark.parametrize("function, windows", [
    ("TUMBLE(TABLE events, DESCRIPTOR(ts), INTERVAL '5' SECOND, INTERVAL '-2' SECOND)", [(s, s + 5) for s in range(-2, 150, 5)]),
    ("HOP(TABLE events, DESCRIPTOR(ts), INTERVAL '3' SECOND, INTERVAL '9' SECOND)", [(s, s + 9) for s in range(-9, 150, 3)]),
    ("CUMULATE(TABLE events, DESCRIPTOR(ts), INTERVAL '4' SECOND, INTERVAL '12' SECOND)",
     [(s, s + size) for s in range(0, 150, 12) for size in (4, 8, 12)]),
], ids=["tumble", "hop", "cumulate"])
def test_late_rows_miss_only_their_closed_windows(sql, function, windows):
    pairs = [((event["k"], start, end), index) for index, event in enumerate(EVENTS) for start, end in windows
             if start <= event["t"] < end and end > event["watermark"]]
    script = TIMED + f"""SELECT k, window_start, window_end, SUM(v), COUNT(DISTINCT s) FROM {function}
        GROUP BY k, window_start, window_end"""
    check(sql, script, [(k, at(start), at(end), sum(EVENTS[i]["v"] for i in rows), len({EVENTS[i]["s"] for i in rows} - {None}))
                   for (k, start, end), rows in grouped(pairs)])

    late, summary = len(EVENTS) - len({index for _, index in pairs}), sql.run(script, "--bounded").stderr
    assert late > 0 and re.search(rf"\b{late} late", summary), (late, summary)


def sessions(events, gap):
    result = []
    for event in sorted(events, key=lambda event: event["t"]):
        if not result or event["t"] > result[-1][-1]["t"] + gap:
            result.append([])
        result[-1].append(event)
    return [(at(rows[0]["t"]), at(rows[-1]["t"] + gap), rows) for rows in result]


def test_session_windows(sql):
    function = "SESSION(TABLE events PARTITION BY k, DESCRIPTOR(ts), INTERVAL '4' SECOND)"
    for declaration, events in (UNTIMED, EVENTS), (TIMED, [event for event in EVENTS if event["t"] + 4 > event["watermark"]]):
        found = [(k, *session) for k, rows in grouped((event["k"], event) for event in events) for session in sessions(rows, 4)]
        check(sql, declaration + f"SELECT k, window_start, window_end, v FROM {function}",
              [(k, start, end, event["v"]) for k, start, end, rows in found for event in rows])
        check(sql, declaration + """SELECT k, SESSION_START(ts, INTERVAL '4' SECOND), SESSION_END(ts, INTERVAL '4' SECOND),
                COUNT(DISTINCT v)
            FROM events GROUP BY k, SESSION(ts, INTERVAL '4' SECOND)""",
              [(k, start, end, len({event["v"] for event in rows})) for k, start, end, rows in found])


def test_cascading_windows(sql):
    sums = grouped(((event["t"] // 5, event["k"]), event["v"])
                   for event in EVENTS if event["t"] // 5 * 5 + 5 > event["watermark"])
    expected = [(at(window * 20), max(totals), len(totals))
                for window, totals in grouped((key[0] // 4, sum(vs)) for key, vs in sums)]
    check(sql, TIMED + """CREATE VIEW small AS SELECT window_time AS t, SUM(v) AS total
            FROM TUMBLE(TABLE events, DESCRIPTOR(ts), INTERVAL '5' SECOND) GROUP BY k, window_start, window_end, window_time;
        SELECT window_start, MAX(total), COUNT(*) FROM TUMBLE(TABLE small, DESCRIPTOR(t), INTERVAL '20' SECOND)
        GROUP BY window_start, window_end""", expected)
    check(sql, TIMED + """SELECT TUMBLE_START(t, INTERVAL '20' SECOND), MAX(total), COUNT(*)
        FROM (SELECT TUMBLE_ROWTIME(ts, INTERVAL '5' SECOND) AS t, SUM(v) AS total
              FROM events GROUP BY k, TUMBLE(ts, INTERVAL '5' SECOND))
        GROUP BY TUMBLE(t, INTERVAL '20' SECOND)""", expected)


def test_windows_on_updating_input(sql):
    latest = {event["v"]: event for event in sorted(EVENTS, key=lambda event: event["t"])}.values()
    view = UNTIMED + "CREATE VIEW latest AS SELECT v, MAX(ts) AS ts FROM events GROUP BY v;"
    query = view + """SELECT window_end, MIN(v), COUNT(*) FROM {}(TABLE latest, DESCRIPTOR(ts), {})
        GROUP BY window_start, window_end"""
    check(sql, query.format("SESSION", "INTERVAL '2' SECOND"),
          [(end, min(event["v"] for event in rows), len(rows)) for _, end, rows in sessions(latest, 2)])
    ends = grouped((end, event["v"]) for event in latest for end in range(event["t"] // 5 * 5 + 5, event["t"] // 20 * 20 + 21, 5))
    check(sql, query.format("CUMULATE", "INTERVAL '5' SECOND, INTERVAL '20' SECOND"),
          [(at(end), min(vs), len(vs)) for end, vs in ends])
    values = sorted(event["v"] for event in latest)
    check(sql, view + "SELECT v, LAG(v, 2, 99) OVER (ORDER BY v), COUNT(ts) OVER (ORDER BY v DESC) FROM latest",
          [(v, values[i - 2] if i >= 2 else 99, len(values) - i) for i, v in enumerate(values)])


def test_daylight_saving_time(sql):
    starts = [datetime(2024, month, day, tzinfo=timezone.utc) for month, day in ((3, 9), (4, 5), (10, 4), (11, 2))]
    times = [start + timedelta(minutes=minutes) for start in starts for minutes in range(0, 48 * 60, 19)]
    sql.topic("instants", [(None, {"ts": instant.strftime("%Y-%m-%dT%H:%M:%SZ")}) for instant in times], batch=5)
    declaration = table("instants", "ts TIMESTAMP_LTZ(3), WATERMARK FOR ts AS ts")
    for name, minutes in ("America/New_York", 30), ("America/New_York", 1440), ("Australia/Lord_Howe", 20):
        size, zone = timedelta(minutes=minutes), ZoneInfo(name)

        def start_of(instant, size=size, zone=zone):
            return EPOCH + (instant.astimezone(zone).replace(tzinfo=None) - EPOCH) // size * size

        last = {start_of(instant): instant for start in starts
                for instant in (start + timedelta(minutes=m) for m in range(0, 4400, 10))}
        script = f"""SET 'table.local-time-zone' = '{name}'; {declaration}
            SELECT window_start, window_end, window_time, COUNT(*)
            FROM TUMBLE(TABLE instants, DESCRIPTOR(ts), INTERVAL '{minutes}' MINUTE(4))
            GROUP BY window_start, window_end, window_time"""
        rest = timedelta(minutes=9, seconds=59)
        check(sql, script, [(start, start + size, (last[start] + rest).strftime("%Y-%m-%dT%H:%M:%S.999Z"), len(rows))
                       for start, rows in grouped((start_of(instant), instant) for instant in times)])


@pytest.mark.parametrize("clause, frame_of", [
    ("ROWS BETWEEN 3 PRECEDING AND CURRENT ROW", lambda rows, i: rows[max(i - 3, 0):i + 1]),
    ("RANGE BETWEEN INTERVAL '5' SECOND PRECEDING AND CURRENT ROW",
     lambda rows, i: [row for row in rows if 0 <= rows[i]["t"] - row["t"] <= 5]),
], ids=["rows", "range"])
def test_over_frames(sql, clause, frame_of):
    events = sorted((event for event in EVENTS if event["t"] >= event["watermark"]), key=lambda event: event["t"])
    expected = [(k, *ordered(frame), len({row["s"] for row in frame} - {None}), max(row["v"] for row in frame))
                for k, rows in grouped((event["k"], event) for event in events)
                for frame in (frame_of(rows, i) for i in range(len(rows)))]
    check(sql, TIMED + f"""SELECT k, {ORDERED.format(' OVER w')}, COUNT(DISTINCT s) OVER w, MAX(v) OVER w FROM events
        WINDOW w AS (PARTITION BY k ORDER BY ts {clause})""", expected)


def test_invalid_windows_are_refused(sql):
    check_error(sql, TIMED + "SELECT * FROM HOP(TABLE events, DESCRIPTOR(ts), INTERVAL '1' SECOND, INTERVAL '1' DAY)",
                "86400", "--bounded")
    check_error(sql, UNTIMED + "SELECT SUM(v) OVER (ORDER BY v) FROM events", "--bounded")


class Follower:
    """A query that follows a new topic. Its column `k` is also the event time, in seconds."""

    def __init__(self, sql, topic, script):
        sql.topic(topic, [])
        self.topic, self.lines = topic, queue.Queue()
        self.producer = Producer({"bootstrap.servers": sql.bootstrap})
        columns = "k INT, p AS PROCTIME(), ts AS TO_TIMESTAMP_LTZ(k, 0), WATERMARK FOR ts AS ts"
        command = [sql.program, "sql", "-b", sql.bootstrap, "-o", "json", "--lanes", "2", table(topic, columns) + script]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stdin=subprocess.DEVNULL, text=True)
        threading.Thread(target=lambda: [self.lines.put(line) for line in self.process.stdout], daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def send(self, *keys):
        for key in keys:
            self.producer.produce(self.topic, json.dumps({"k": key}))
        assert self.producer.flush(30) == 0

    def next(self, timeout=60):
        change = json.loads(self.lines.get(timeout=timeout))
        return (change["op"], *change["row"].values())


def test_global_aggregate_starts_with_a_row(sql):
    with Follower(sql, "totals", "SELECT COUNT(*), MAX(k) FROM totals") as query:
        assert query.next() == ("+", 0, None)
        query.send(5)
        assert (query.next(), query.next()) == (("-", 0, None), ("+", 1, 5))


def test_watermarks_close_windows(sql):
    query = "SELECT SUM(k) FROM {1}(TABLE {0}, DESCRIPTOR(ts), INTERVAL '10' SECOND) GROUP BY window_start, window_end"
    with Follower(sql, "tumbling", query.format("tumbling", "TUMBLE")) as tumbling:
        tumbling.send(1, 9, 10, 2)
        assert tumbling.next() == ("+", 10)
        tumbling.send(15, 20)
        assert tumbling.next() == ("+", 25)

    with Follower(sql, "bursts", query.format("bursts", "SESSION")) as bursts:
        bursts.send(1, 11, 22)
        assert bursts.next() == ("+", 12)


def test_processing_time_advances_without_input(sql):
    with Follower(sql, "ticks", """SELECT COUNT(*) FROM TUMBLE(TABLE ticks, DESCRIPTOR(p), INTERVAL '0.1' SECOND)
            GROUP BY window_start, window_end""") as query:
        query.send(1)
        assert query.next() == ("+", 1)

        # The clock closes each window, long before the partition counts as idle.
        for _ in range(3):
            query.send(1)
            assert query.next(timeout=25) == ("+", 1)

    with Follower(sql, "running", "SELECT k, SUM(k) OVER (ORDER BY p) FROM running") as query:
        query.send(3, 1, 2)
        assert [query.next() for _ in range(3)] == [("+", 3, 3), ("+", 1, 4), ("+", 2, 6)]


def test_idle_groups_expire(sql):
    with Follower(sql, "visits", "SET 'table.exec.state.ttl' = '100 ms'; SELECT k, COUNT(*) FROM visits GROUP BY k") as query:
        query.send(1)
        assert query.next() == ("+", 1, 1)
        time.sleep(0.15)
        # A commit after the deadline deletes the group.
        query.send(2)
        assert query.next() == ("+", 2, 1)
        query.send(1)
        assert query.next() == ("+", 1, 1)


@pytest.mark.slow
def test_results_that_exceed_the_work_budget(sql):
    count, padding = 30_000, "x" * 1000
    sql.topic("many", [(None, {"v": v, "ts": at(v // 10_000).isoformat()}) for v in range(count)], 2)
    wide = f"CREATE VIEW wide AS SELECT v, ts, CONCAT('{padding}', CAST(v AS STRING)) AS s FROM many;"
    window = "(TABLE wide, DESCRIPTOR(ts), INTERVAL '5' SECOND)"
    queries = {
        "SELECT s, COUNT(*) AS n FROM wide GROUP BY s": count,
        f"SELECT s, COUNT(*) AS n FROM TUMBLE{window} GROUP BY s, window_start, window_end": count,
        f"SELECT s, TIMESTAMPDIFF(SECOND, window_start, window_end) AS n FROM SESSION{window}": 7 * count,
        "SELECT s, COUNT(DISTINCT v) OVER (ORDER BY ts RANGE INTERVAL '1' SECOND PRECEDING) AS n FROM wide": 5 * 10_000 ** 2,
    }
    for watermark in "", ", WATERMARK FOR ts AS ts - INTERVAL '9' SECOND":
        for query, total in queries.items():
            script = table("many", "v INT, ts TIMESTAMP(3)" + watermark) + wide + f"SELECT COUNT(s), SUM(n) FROM ({query})"
            for env in {}, {"MILLRACE_SQL_REPLAY": "100000,1"}:
                rows = [tuple(row.values()) for row in sql.rows(script, "--lanes", "2", env=env)]
                assert rows == [(count, total)], (rows, watermark, query, env)
