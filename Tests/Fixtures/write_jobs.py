"""The part `jobs`: halted jobs of a worker. Each has input that it has not read."""
import json
import shutil
from pathlib import Path

from broker import upgrade_jobs
from harness.postgres_server import PostgresServer
from broker.upgrade_cluster import FILES, SPARK_PYTHON, eventually, halt
from broker.upgrade_jobs import SERVER_SETTINGS, wal_position

SCHEMA = "CREATE TABLE stock (id bigint PRIMARY KEY, shop int, units int, note text)"
PUBLICATION = "CREATE PUBLICATION millrace_public_stock FOR TABLE ONLY stock WITH (publish_via_partition_root = true)"
# A long note is stored outside its row, so PostgreSQL omits it from an update of other columns.
ROWS = """INSERT INTO stock SELECT n, n % 3, n * 10, 'note ' || n FROM generate_series(1, 20) n;
    UPDATE stock SET note = (SELECT string_agg(md5(n::text), '') FROM generate_series(1, 100) n) WHERE id = 5"""
CHANGES = "UPDATE stock SET units = units + 1 WHERE id < 8; DELETE FROM stock WHERE id = 9; INSERT INTO stock VALUES (21, 0, 1)"
LATER_CHANGES = """UPDATE stock SET shop = 2, units = 7 WHERE id IN (4, 5); DELETE FROM stock WHERE id IN (3, 21);
    UPDATE stock SET id = -id WHERE id = 12; INSERT INTO stock VALUES (9, 3, 5, 'again')"""
COLUMNS = "id BIGINT, shop INT, units INT, note STRING, PRIMARY KEY (id) NOT ENFORCED"
SINK = f"'connector' = 'iceberg', 'warehouse' = '{FILES}/lake', 'sink.commit-interval' = '200 ms'"
CAPTURE = """\
CREATE TABLE stock ({columns}) WITH (
    'connector' = 'postgres-cdc', 'hostname' = '127.0.0.1', 'port' = '{port}', 'username' = 'millrace',
    'database-name' = 'postgres', 'table-name' = 'stock');
CREATE TABLE mirror ({columns}) WITH ({sink});
CREATE TABLE shops (shop INT, items BIGINT, units INT, PRIMARY KEY (shop) NOT ENFORCED) WITH ({sink});
EXECUTE STATEMENT SET BEGIN
INSERT INTO mirror SELECT * FROM stock;
INSERT INTO shops SELECT shop, COUNT(*), SUM(units) FROM stock GROUP BY shop;
END;
"""


def spark_job(writer):
    """A PySpark job with two queries. Its savepoint covers the first words, and its checkpoints also the second ones."""
    words, copies, counts = ["aab", "abc", "acd"], [], []

    def outputs(read, new):
        copies.extend(f"<{word}>" for word in new)
        counts.extend(f"{word}{(read + new).count(word)}" for word in set(new))
        return {"app-copies": sorted(copies), "app-counts": sorted(counts)}

    def run_until(expected, *command):
        writer.command("job", *command)
        eventually("the output of the job", lambda: upgrade_jobs.spark_output(writer), expected)
        halt(writer, "app")
        return expected

    for topic in ("app-words", "app-copies", "app-counts"):
        writer.create_topic(topic, 1, {})
    program, module = writer.root.parent / "app.py", writer.root.parent / "job_settings.py"
    shutil.copy(Path(__file__).with_name("spark_job.py"), program)
    module.write_text("PREFIX = '<'\n")
    writer.send("app-words", [(None, word) for word in words[0]])
    run_until(outputs("", words[0]), "submit", program, "--python", SPARK_PYTHON, "--py-files", module,
              "--conf", "app.suffix=>", "--conf", "spark.millrace.lanes=2", "--", "app-words")
    writer.command("job", "savepoint", "create", "app", "first", "--yes")
    writer.send("app-words", [(None, word) for word in words[1]])
    stopped = run_until(outputs(words[0], words[1]), "scale", "app", "1")
    writer.send("app-words", [(None, word) for word in words[2]])
    return {"stopped": stopped, "resumed": outputs(words[0] + words[1], words[2]),
            "restored": outputs(words[0], words[1] + words[2]),
            "savepoints": json.loads(writer.command("job", "savepoint", "list", "app", "-o", "json"))}


def capture(writer):
    """A SQL job that copies and aggregates a PostgreSQL table into two Iceberg tables with keys."""
    with PostgresServer(settings=SERVER_SETTINGS) as server:
        server.execute(SCHEMA)
        server.execute(PUBLICATION)
        server.execute(ROWS)
        # The test creates its slot in a new server, which must be behind the job's position.
        while wal_position(server) < 3 << 24:
            upgrade_jobs.switch_wal(server)
        script = writer.root.parent / "capture.sql"
        script.write_text(CAPTURE.format(columns=COLUMNS, port=server.port, sink=SINK))
        writer.command("job", "submit", script, "--", "--lanes", "2")
        upgrade_jobs.wait_for_copy(server)
        server.execute(CHANGES)
        stopped = upgrade_jobs.wait_for_copy(server)
        halt(writer, "capture")
        [(slot,)] = server.execute("SELECT slot_name FROM pg_replication_slots")
        return {"stopped": stopped, "port": server.port, "slot": slot, "position": wal_position(server),
                "object ids": upgrade_jobs.object_ids(server), "definitions": [SCHEMA, PUBLICATION], "history": [ROWS, CHANGES],
                "input": LATER_CHANGES}


def topic_table(writer):
    """The job of `millrace table create`, which appends a topic to an Iceberg table."""
    rows = [[number, f"item {number % 4}"] for number in range(30)]
    records = [(None, json.dumps({"id": number, "item": item})) for number, item in rows]
    writer.create_topic("sales", 1, {})
    writer.send("sales", records[:20])
    writer.command("table", "create", "sales", "--warehouse", FILES / "lake", "--interval", "200ms")
    eventually("the table sales", upgrade_jobs.sales, rows[:20])
    halt(writer, "table-sales")
    writer.send("sales", records[20:])
    return {"stopped": rows[:20], "resumed": rows}


def write(writer):
    writer.expected["jobs"] = {"spark": spark_job(writer), "capture": capture(writer), "table": topic_table(writer)}
