"""A batch whose damaged header looks like a transaction marker is reported, and is read after its repair."""
import re
import sqlite3
import subprocess
from contextlib import closing

from harness.live_files import find_paths
from harness.waiting import wait_for_value, wait_until

from sql.sql_support import SQLClient

ROWS = [{"n": 1}, {"n": 2}, {"n": 3}]
# The position of the low byte of a batch's attributes, and the bit that marks a control batch.
ATTRIBUTES = 22
CONTROL = 0x20
# The reader finds the damage in a batch of the last two seconds, and the broker in an older one.
DAMAGE = re.compile("CRC mismatch|is damaged at offset 0")


def flip_control_bit(cluster, topic):
    """Change the topic's first batch on the broker's disk. A second call repairs it."""
    (segment,) = find_paths(cluster.folder, f"{topic}-0/{0:020}.log")
    with segment.open("r+b") as file:
        file.seek(ATTRIBUTES)
        attributes = file.read(1)[0]
        file.seek(ATTRIBUTES)
        file.write(bytes([attributes ^ CONTROL]))


def check_query(sql, script, cluster, topic):
    flip_control_bit(cluster, topic)
    result = sql.run(script, "--bounded")
    assert result.returncode == 1 and DAMAGE.search(result.stderr), result

    flip_control_bit(cluster, topic)
    assert sql.rows(script) == ROWS


def test_inference_of_columns_reports_a_damaged_batch(sql):
    sql.topic("undeclared", [(None, row) for row in ROWS])
    check_query(sql, "SELECT n FROM undeclared", sql.cluster, "undeclared")


def test_source_on_another_cluster_reports_a_damaged_batch(sql, cluster, directory):
    other = SQLClient(cluster(), directory)
    other.topic("remote", [(None, row) for row in ROWS])

    script = f"""SET 'pipeline.kafka-servers' = 'program';
        CREATE TABLE t (n INT) WITH ('connector' = 'kafka', 'topic' = 'remote', 'format' = 'json',
            'scan.startup.mode' = 'earliest-offset', 'properties.bootstrap.servers' = '{other.bootstrap}');
        SELECT n FROM t"""
    check_query(sql, script, other.cluster, "remote")


def test_sink_reports_a_damaged_batch_of_its_outbox(cluster, directory):
    sql = SQLClient(cluster(workers=1), directory)
    sql.topic("numbers", [(None, row) for row in ROWS])

    def job(*words):
        command = [sql.program, "job", "-b", sql.bootstrap, *words]
        result = subprocess.run(command, text=True, capture_output=True, timeout=120, check=False)
        assert result.returncode == 0, result
        return result.stdout

    def stored():
        with closing(sqlite3.connect(database)) as connection:
            return [{"n": n} for (n,) in connection.execute("SELECT n FROM copies ORDER BY n")]

    # The sink reads nothing until its database appears.
    staged = directory / "staged"
    staged.mkdir()
    with closing(sqlite3.connect(staged / "copies.db")) as connection:
        connection.execute("CREATE TABLE copies (n INTEGER)")
    staged.chmod(0o777)
    (staged / "copies.db").chmod(0o666)
    database = directory / "ready" / "copies.db"

    (directory / "copy.sql").write_text(f"""
        CREATE TABLE numbers (n INT) WITH ('connector' = 'kafka', 'topic' = 'numbers', 'format' = 'json',
            'scan.startup.mode' = 'earliest-offset');
        CREATE TABLE copies (n INT) WITH ('connector' = 'jdbc', 'url' = 'jdbc:sqlite:{database}', 'table-name' = 'copies');
        INSERT INTO copies SELECT n FROM numbers""")
    job("submit", directory / "copy.sql", "--", "--lanes", "1")

    outbox = f"copy.out.copies-0/{0:020}.log"
    wait_until("a batch in the outbox", lambda: any(path.stat().st_size for path in find_paths(sql.cluster.folder, outbox)),
               details=lambda: job("logs", "copy"))
    flip_control_bit(sql.cluster, "copy.out.copies")
    staged.rename(database.parent)
    wait_for_value("the sink's error", lambda: job("logs", "copy"), DAMAGE.search, interval=0.3)

    flip_control_bit(sql.cluster, "copy.out.copies")
    wait_for_value("the rows", stored, lambda rows: rows == ROWS, details=lambda: job("logs", "copy"))
    job("cancel", "copy")
