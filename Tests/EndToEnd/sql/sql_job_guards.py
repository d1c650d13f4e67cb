"""SQL jobs and queries over topics wait, warn or refuse where they could give a wrong result."""
import argparse
import json
import pathlib
import shutil
import socket
import subprocess
import threading
import time

from confluent_kafka import Producer

from harness.waiting import wait_for_value
from sql_support import SQL

WINDOWS = """\
CREATE TABLE s (ts BIGINT, et AS TO_TIMESTAMP_LTZ(ts), WATERMARK FOR et AS et)
WITH ('connector' = 'kafka', 'topic' = '{}', 'format' = 'json');
{} SELECT window_start, COUNT(*) AS n
FROM TUMBLE(TABLE s, DESCRIPTOR(et), INTERVAL '10' SECOND) GROUP BY window_start, window_end;
"""


def table(name, columns, topic):
    return f"CREATE TABLE {name} ({columns}) WITH ('connector' = 'kafka', 'topic' = '{topic}', 'format' = 'json');"


class Jobs(SQL):
    def job(self, verb, *words, status=0):
        command = [self.program, "job", verb, "-b", self.bootstrap, *words]
        result = subprocess.run(command, cwd=self.dir, text=True, capture_output=True, timeout=200, check=False)
        assert status is None or result.returncode == status, result
        return " ".join((result.stdout + result.stderr).split())

    def write(self, name, script):
        (self.dir / f"{name}.sql").write_text(script)
        return f"{name}.sql"

    def wait_for_description(self, name, *texts):
        wait_for_value(f"{texts} in the description of {name}", lambda: self.job("describe", name, status=None),
                       lambda found: all(text in found for text in texts), 90,
                       details=lambda: self.job("logs", name, status=None))

    def wait_for_rows(self, query, expected):
        def rows():
            return [json.loads(line) for line in self.run(query, "--bounded", "-o", "json").stdout.splitlines()]
        wait_for_value(f"{expected} from {query}", rows, lambda found: found == expected, 90)

    def messages(self, script):
        return self.run(script, "--bounded").stderr


def check_lookup_waits_for_its_files(sql):
    (sql.dir / "in").mkdir(mode=0o755)
    (sql.dir / "in/a.csv").write_text("k,v\n" + "".join(f"{k},x\n" for k in range(1, 100_001)))
    sql.topic("events", [(None, {"k": k}) for k in range(100, 100_001, 100)], partitions=2)
    script = table("e", "k INT, pt AS PROCTIME()", "events") + f"""
        CREATE TABLE t (k INT, v STRING) WITH ('connector' = 'filesystem', 'path' = '{sql.dir}/in', 'format' = 'csv');
        INSERT INTO enriched SELECT e.k, v FROM e LEFT JOIN t FOR SYSTEM_TIME AS OF e.pt ON e.k = t.k;"""
    sql.job("submit", sql.write("look", script), "--", "--lanes", "2")
    sql.wait_for_rows("SELECT COUNT(*) AS n, COUNT(v) AS found FROM enriched", [{"n": 1000, "found": 1000}])

    renamed = script.replace("TABLE t ", "TABLE u ").replace("JOIN t ", "JOIN u ").replace("t.k", "u.k")
    refusal = sql.job("upgrade", "look", sql.write("look", renamed), status=1)
    assert "would be read from the start" in refusal, refusal
    upgraded = sql.job("upgrade", "look", sql.write("look", script.replace("= t.k", "= t.k WHERE e.k > 0")))
    assert "Upgraded" in upgraded and "next start" not in upgraded, upgraded
    sql.job("cancel", "look")


def check_job_continues_past_a_bad_file(sql):
    (sql.dir / "mixed").mkdir(mode=0o755)
    (sql.dir / "mixed/a").write_text('{"id":1}\n', "utf-16")
    (sql.dir / "mixed/b").write_text('{"id":2}\n')
    script = f"""CREATE TABLE t (id INT) WITH ('connector' = 'filesystem', 'path' = '{sql.dir}/mixed', 'format' = 'json',
        'source.monitor-interval' = '100 ms', 'source.last-line-delay' = '10 ms', 'source.continue-past-bad-files' = 'true');
        INSERT INTO ids SELECT id FROM t;"""
    sql.job("submit", "--no-wait", sql.write("mixed", script))
    sql.wait_for_rows("SELECT id FROM ids", [{"id": 2}])
    sql.wait_for_description("mixed", "looks like UTF-16")
    sql.job("cancel", "mixed")


def check_event_times(sql):
    now = int(time.time())
    sql.topic("future", [(None, {"ts": (now + offset) * 1000}) for offset in (-60, 31_536_000, -40, -20)])
    sql.topic("seconds", [(None, {"ts": now})])
    sql.topic("micros", [(None, {"ts": now * 1_000_000})])
    for topic, advice in [("seconds", "TO_TIMESTAMP_LTZ(value, 0)"), ("micros", "6 for microseconds")]:
        messages = sql.messages(WINDOWS.format(topic, ""))
        assert advice in messages and ".json(" not in messages, messages
    assert sum(row["n"] for row in sql.rows(WINDOWS.format("future", ""))) == 4
    limited = "SET 'pipeline.max-event-time-ahead' = '1 h'; SET 'pipeline.bad-records' = 'dead-letter';"
    assert sum(row["n"] for row in sql.rows(limited + WINDOWS.format("future", ""))) == 3


def check_warnings_of_a_job(sql):
    """One job has a time in the future, a column that no record has, and a blocked input."""
    producer = Producer({"bootstrap.servers": sql.bootstrap, "transactional.id": "forgotten",
                         "transaction.timeout.ms": 600_000})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("future", json.dumps({"ts": 1}))
    assert producer.flush(60) == 0
    assert "'forgotten'" in sql.messages("SELECT * FROM future")
    script = WINDOWS.format("future", "INSERT INTO counts").replace("ts BIGINT", "ts BIGINT, amont INT")
    sql.job("submit", sql.write("windows", script.replace("COUNT(*)", "COUNT(amont)")))
    sql.wait_for_description("windows", "do not move the watermark", "amont", "'forgotten'")
    producer.abort_transaction(60)
    sql.job("cancel", "windows")


def check_rows_that_a_default_makes_late(sql):
    now = int(time.time()) * 1000
    sql.topic("disorder", [])
    producer = Producer({"bootstrap.servers": sql.bootstrap})
    for number, age in enumerate([120_000, 0, 110_000]):
        producer.produce("disorder", json.dumps({"n": number}), timestamp=now - age)
    assert producer.flush(60) == 0

    script = """INSERT INTO per_second SELECT window_start, SUM(n) AS n
        FROM TUMBLE(TABLE disorder, DESCRIPTOR(`$rowtime`), INTERVAL '1' SECOND) GROUP BY window_start, window_end;"""
    sql.job("submit", sql.write("disordered", script))
    sql.wait_for_rows("SELECT n FROM `disordered.errors`", [{"n": 2}])
    sql.job("cancel", "disordered")


def check_compacted_topic(sql):
    sql.topic("totals", [(json.dumps({"k": k}), {"k": k, "n": n}) for k, n in [("a", 1), ("b", 5), ("a", 3)]],
              **{"cleanup.policy": "compact"})
    assert sql.rows("SELECT SUM(n) AS n FROM totals") == [{"n": 8}]
    assert sorted(sql.rows("SELECT * FROM totals"), key=str) == [{"k": "a", "n": 3}, {"k": "b", "n": 5}]
    assert sql.rows(table("log", "n INT", "totals") + "SELECT SUM(n) AS n FROM log") == [{"n": 9}]


def ask_for_passwords(server):
    """Answers each startup message as PostgreSQL does when it needs a password."""
    while True:
        with server.accept()[0] as connection:
            connection.recv(1000)
            connection.sendall(b"R\0\0\0\x08\0\0\0\x03")
            connection.recv(1000)


def check_diagnoses(sql):
    script = table("e", "k INT", "evnets") + "INSERT INTO copies SELECT k FROM e;"
    submitted = sql.job("submit", sql.write("typo", script))
    assert "did you mean events?" in submitted, submitted
    sql.wait_for_description("typo", " waiting ", "input topic evnets")
    sql.job("cancel", "typo")

    sql.topic("damaged", [(None, b"{")])
    sql.job("submit", "--no-wait", sql.write("bad", script.replace("evnets", "damaged")))
    sql.wait_for_description("bad", "SET 'pipeline.bad-records' = 'dead-letter'")
    sql.job("cancel", "bad")

    server = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=ask_for_passwords, args=[server], daemon=True).start()
    script = """CREATE TABLE p (k BIGINT) WITH ('connector' = 'jdbc', 'table-name' = 'p', 'username' = 'u',
        'url' = 'jdbc:postgresql://ADDRESS/d?sslmode=disable&gssencmode=disable', 'password' = '${secret:pg}');
        INSERT INTO p SELECT k FROM events;""".replace("ADDRESS", f"127.0.0.1:{server.getsockname()[1]}")
    sql.job("submit", "--no-wait", sql.write("secret", script))
    sql.wait_for_description("secret", f"{sql.dir}/cluster/secrets/secret")
    sql.job("cancel", "secret")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--millrace", required=True, type=pathlib.Path)
    parser.add_argument("--dir", required=True, type=pathlib.Path)
    options = parser.parse_args()
    options.dir = options.dir.resolve()
    # Jobs run as another user, who may not be able to enter the build directory.
    for directory in (options.dir, options.dir / "bin"):
        directory.mkdir(parents=True, exist_ok=True)
        directory.chmod(0o755)
    for name in ("millrace", "millrace-sql"):
        shutil.copy(options.millrace.with_name(name), options.dir / "bin")
    options.millrace = str(options.dir / "bin/millrace")
    sql = Jobs(options, workers=1)
    for check in (check_lookup_waits_for_its_files, check_job_continues_past_a_bad_file, check_event_times,
                  check_warnings_of_a_job, check_rows_that_a_default_makes_late, check_compacted_topic, check_diagnoses):
        check(sql)
    print("SQL job guards: ok")


if __name__ == "__main__":
    main()
