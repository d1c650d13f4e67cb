"""A submitted SQL job whose state is larger than its worker's memory limit."""
import json

import pytest
from spark.test_jobs import pool  # noqa: F401

ROWS, KEYS, LIMIT_MIB = 150_000, 1000, 768
# The join keeps each row with 8 kB of text, which makes 1.2 GB.
SCRIPT = """
CREATE TABLE orders (id BIGINT) WITH ('connector' = 'kafka', 'topic' = 'orders', 'format' = 'json');
CREATE TABLE checks (id BIGINT) WITH ('connector' = 'kafka', 'topic' = 'checks', 'format' = 'json');
CREATE TABLE found (id BIGINT, size INT) WITH ('connector' = 'kafka', 'topic' = 'found', 'format' = 'json');
INSERT INTO found
SELECT o.id, CHAR_LENGTH(o.note || CAST(c.id AS STRING)) - CHAR_LENGTH(CAST(c.id AS STRING))
FROM (SELECT id, REPEAT(LPAD(CAST(id AS STRING), 8, '0'), 1000) AS note FROM orders) o JOIN checks c ON o.id = c.id;
"""


@pytest.mark.slow
def test_state_spills_and_is_restored_after_a_kill(pool, directory):  # noqa: F811
    pool.start(nodes=1, workers=1)
    pool.limit_memory(LIMIT_MIB)
    pool.admin("topic", "create", "orders", "checks", "found", "--partitions=2")
    pool.grant("join", "--input=orders", "--input=checks", "--output=found")
    (directory / "join.sql").write_text(SCRIPT)
    pool.job("submit", "join.sql")

    def send(topic, ids):
        pool.admin("produce", topic, text="".join(f'{{"id": {number}}}\n' for number in ids))

    def found():
        lines = pool.admin("consume", "found", "-e", "--committed").stdout.splitlines()
        return sorted((row["id"], row["size"]) for row in map(json.loads, lines))

    send("orders", range(ROWS))
    checked = []
    for first in (0, 1):
        ids = range(ROWS - 1 - first, 0, -ROWS // KEYS)
        send("checks", ids)
        checked += ids
        rows = pool.wait("join", "the matches", found, lambda rows, wanted=checked: len(rows) >= len(wanted))
        assert rows == [(number, 8000) for number in sorted(checked)]
        described = pool.wait("join", "the warning", lambda: pool.job("describe", "join", status=None).stdout,
                              lambda text: "temporary files" in text)
        assert "out of memory" not in described + pool.job("logs", "join").stdout
        if first == 0:
            pool.local("kill", "worker-1")
            pool.local("start", "worker-1")


LARGE_KEY = """
CREATE TABLE events (id BIGINT, k INT, ms BIGINT, ts AS TO_TIMESTAMP_LTZ(ms, 3), WATERMARK FOR ts AS ts)
WITH ('connector' = 'kafka', 'topic' = 'events', 'format' = 'json');
CREATE TABLE found (n BIGINT) WITH ('connector' = 'kafka', 'topic' = 'found', 'format' = 'json');
CREATE VIEW notes AS SELECT k, ts, REPEAT(MD5(CAST(id AS STRING)), 10) AS note FROM events;
INSERT INTO found """
WINDOW = """SELECT COUNT(DISTINCT note) FROM TABLE(TUMBLE(TABLE notes, DESCRIPTOR(ts), INTERVAL '1' HOUR))
GROUP BY window_start, window_end;"""
JOIN = """SELECT CAST(CHAR_LENGTH(a.note || b.note) AS BIGINT)
FROM (SELECT k + 1 AS k, note FROM notes WHERE k < 1) a JOIN (SELECT k, note FROM notes WHERE k > 0) b ON a.k = b.k;"""


@pytest.mark.slow
@pytest.mark.parametrize(("query", "count", "expected"), [(WINDOW, 200_000, [200_000]), (JOIN, 250_000, [640] * 250_000)],
                         ids=["window", "join"])
def test_one_large_key_fits_in_640_mib(pool, directory, query, count, expected):  # noqa: F811
    pool.start(nodes=1, workers=1)
    pool.limit_memory(640)
    pool.admin("topic", "create", "events", "found", "--partitions=1")
    pool.grant("large", "--input=events", "--output=found")
    (directory / "large.sql").write_text(LARGE_KEY + query)
    pool.job("submit", "large.sql")

    pool.admin("produce", "events", text="".join(f'{{"id": {number}, "k": 0, "ms": 1700000000000}}\n' for number in range(count)))
    pool.wait_for_job("large", "the input", lambda job: job["progress"] and job["progress"]["records_in"] >= count)
    pool.admin("produce", "events", text='{"id": 0, "k": 1, "ms": 1700007200000}\n')

    lines = pool.wait("large", "the result", lambda: pool.admin("consume", "found", "-e", "--committed").stdout.splitlines(),
                      lambda lines: len(lines) >= len(expected))
    assert [json.loads(line)["n"] for line in lines] == expected
    assert json.loads(pool.job("describe", "large", "-o", "json").stdout)["restarts"] == 0
