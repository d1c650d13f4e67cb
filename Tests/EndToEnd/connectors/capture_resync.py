"""A SQL job copies a PostgreSQL table to Iceberg, PostgreSQL and a topic. Its sinks are exact, or it asks for `job resync`."""
import argparse
import decimal
import json
import random
import re
import shutil
import subprocess
import time
from pathlib import Path

from database_jobs import read_topics
from harness.cluster import Cluster
from harness.iceberg import Lake, ordered
from harness.postgres_server import PostgresServer
from harness.waiting import wait_for_value, wait_until

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", type=Path, required=True)
parser.add_argument("--seed", type=int, default=1)
parser.add_argument("--steps", type=int, default=10)
parser.add_argument("--rows", type=int, default=300_000)
parser.add_argument("scenario", choices=["repairs", "edits", "seeded", "large"])
options = parser.parse_args()

KEY = "PRIMARY KEY (id) NOT ENFORCED"
TOTALS = "CREATE TABLE totals (id int PRIMARY KEY, n bigint, total numeric(38, 3), remark text)"
ADVICE = "millrace job resync copy"
LIMIT_MIB = 512


def job(verb, *words, error=None):
    result = subprocess.run([options.millrace, "job", verb, "-b", cluster.bootstrap, *words], capture_output=True, text=True,
                            timeout=900, check=False)
    if error is not ...:
        assert bool(result.returncode) == bool(error) and (error or "") in result.stderr, f"{verb}: {result}\n{details()}"
    return result


def produce(topic, lines, *flags):
    subprocess.run([options.millrace, "produce", topic, "-b", cluster.bootstrap, *flags], input=lines, text=True, check=True,
                   timeout=60)


def details():
    return job("describe", "copy", error=...).stdout + job("logs", "copy", error=...).stdout


def status():
    return json.loads(job("describe", "copy", "-o", "json", error=...).stdout)


def source(table):
    return f"""'connector' = 'postgres-cdc', 'hostname' = '127.0.0.1', 'port' = '{server.port}', 'username' = '{server.USER}',
        'database-name' = 'postgres', 'table-name' = '{table}'"""


def iceberg(table, interval="200 ms"):
    return (f"'connector' = 'iceberg', 'warehouse' = '{options.dir}/lake', 'catalog-table' = '{table}', "
            f"'sink.commit-interval' = '{interval}'")


def jdbc(table):
    return f"'connector' = 'jdbc', 'url' = 'jdbc:{server.url}', 'table-name' = '{table}'"


class Script:
    """The job's script, and what its sinks must have."""

    def __init__(self, scale=1, label="note", mirror="mirror", has_topic=True, least=0, settings="", mirror_type="BIGINT"):
        self.parts = {name: value for name, value in locals().items() if name != "self"}
        self.__dict__.update(self.parts)

    def edited(self, **edits):
        return Script(**{**self.parts, **edits})

    @property
    def path(self):
        path = options.dir / "copy.sql"
        path.write_text(f"""{self.settings}
            CREATE TABLE items (id BIGINT, shop INT, amount DECIMAL(12, {self.scale}), note STRING, {KEY})
                WITH ({source("items")});
            CREATE TABLE mirror (id BIGINT, shop {self.mirror_type}, label STRING, {KEY}) WITH ({iceberg(self.mirror)});
            CREATE TABLE totals (id INT, n BIGINT, total DECIMAL(38, 3), {KEY}) WITH ({jdbc("totals")});
            CREATE TABLE feed (id BIGINT, shop INT, {KEY}) WITH (
                'connector' = 'upsert-kafka', 'topic' = 'feed', 'key.format' = 'json', 'value.format' = 'json');
            EXECUTE STATEMENT SET BEGIN
                INSERT INTO mirror SELECT id, shop, {self.label} FROM items;
                INSERT INTO totals SELECT shop, COUNT(*), SUM(amount) FROM items WHERE id > {self.least} GROUP BY shop;
                {"INSERT INTO feed SELECT id, shop FROM items;" * self.has_topic}
            END;""")
        return path

    def differences(self):
        """The expected and the actual rows of each sink in which they differ."""
        amount = f"round(nullif(amount, 'NaN'), {self.scale})"
        pairs = {
            "mirror": (f"SELECT id, shop, {self.label} FROM items", lake.rows(f"{options.dir}/lake/default/{self.mirror}")),
            "totals": (f"SELECT shop, count(*), sum({amount})::numeric(38, 3) FROM items WHERE id > {self.least} GROUP BY shop",
                       server.execute("SELECT id, n, total FROM totals"))}
        if self.has_topic:
            pairs["feed"] = ("SELECT id, shop FROM items", feed())
        both = {name: (ordered(server.execute(query)), ordered(rows or [])) for name, (query, rows) in pairs.items()}
        return {name: pair for name, pair in both.items() if pair[0] != pair[1]}

    def expect_exact(self):
        wait_for_value("exact sinks", self.differences, lambda found: not found, 180, interval=0.5, details=details)


def feed():
    if "feed" not in cluster.admin.list_topics(timeout=30).topics:
        return []
    latest = {record.key: record.value for record in read_topics(cluster, ["feed"])}
    return [tuple(json.loads(value).values()) for value in latest.values() if value]


def expect_status(what, condition):
    return wait_for_value(what, status, condition, 180, interval=0.5, details=details)


def expect_healthy():
    expect_status("a healthy job", lambda found: found["health"] == "good")


def expect_advice(cause):
    """The workers' logs do not count: they can have the error before the status does."""
    expect_status(cause, lambda found: found["health"] != "good" and any(
        cause in error["message"] and ADVICE in error["message"] for error in found["errors"]))


def submit(script):
    # The command fails if the job stops at once.
    job("submit", script.path, "--", "--lanes", "2", error=...)


def remove_job():
    job("cancel", "copy")
    wait_until("the deletion", lambda: not job("delete", "copy", "--yes", "--discard-undelivered", error=...).returncode, 120,
               interval=0.5)
    drop_slots()


def drop_slots():
    def are_dropped():
        server.execute("SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots")
        try:
            server.execute("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
        except Exception as error:  # noqa: BLE001
            assert "is active" in str(error) or "does not exist" in str(error), error
            return False
        return True

    wait_until("the slots to be dropped", are_dropped)


def check_repairs():
    """A bad value, a refused upgrade, and a resync through a kill that repairs changes to the sinks."""
    script = Script(settings="SET 'table.exec.state.ttl' = '1 ms';")
    submit(script)
    script.expect_exact()
    server.execute("UPDATE items SET amount = 'NaN' WHERE id = 7")
    expect_status("the stop", lambda found: "(in the row with key 7); SET 'pipeline.bad-records'" in (found.get("trouble") or ""))
    job("upgrade", "copy", script.edited(settings=script.settings + " SET 'pipeline.bad-records' = 'dead-letter';").path)
    found = expect_status("a warning", lambda found: "the row with key 7 of table items" in "".join(found["warnings"]))
    assert found["health"] == "warning", found
    script.expect_exact()
    server.execute("UPDATE items SET amount = 1.444 WHERE id = 7")
    expect_status("the correction", lambda found: found["state"] == "running" and "key 7" not in "".join(found["warnings"]))
    finer = script.edited(scale=3, label="UPPER(note)")
    refusal = job("upgrade", "copy", finer.path, error="repeat the upgrade with --resync").stderr
    assert "DECIMAL(12, 1) to DECIMAL(12, 3)" in refusal and "column label of sink 'mirror' changed" in refusal, refusal
    job("upgrade", "copy", script.edited(mirror_type="DOUBLE").path, "--resync", error="sink mirror would fail")
    server.execute("""
        INSERT INTO totals VALUES (99, 1, 1); UPDATE totals SET n = -1, remark = 'kept' WHERE id = 1;
        INSERT INTO children VALUES (1)""")
    produce("feed", '{"id":999,"shop":9}\n', "-k", '{"id":999}')
    # The open transaction holds the snapshot back, so that the kill hits the resync.
    with server.connect() as blocker, blocker.transaction():
        blocker.execute("DELETE FROM items WHERE id = 3")
        # A short --wait would also limit the check of the new script.
        with subprocess.Popen([options.millrace, "job", "upgrade", "-b", cluster.bootstrap, "copy", finer.path,
                               "--resync"]) as upgrade:
            try:
                expect_status("the resync", lambda found: "a resync is in progress" in "".join(found["warnings"]))
            finally:
                upgrade.kill()
        assert len(lake.rows(f"{options.dir}/lake/default/mirror")) == 40
        cluster.local("kill", "worker-1")
        cluster.local("start", "worker-1")
    finer.expect_exact()
    expect_healthy()
    assert server.execute("SELECT remark, (SELECT count(*) FROM children) FROM totals WHERE id = 1") == [("kept", 1)]
    assert not server.execute("SELECT 1 FROM pg_class WHERE relname LIKE 'millrace_outdated%'")
    server.execute("DELETE FROM items WHERE id = 7")
    finer.expect_exact()


def check_edits():
    """The other ways to a wrong sink."""
    script = Script(has_topic=False, settings="SET 'pipeline.bad-records' = 'dead-letter';")
    submit(script)
    script.expect_exact()
    server.execute("UPDATE items SET amount = 'NaN' WHERE id = 7")
    [letter] = wait_for_value("a dead letter", lambda: read_topics(cluster, ["copy.errors"]), bool)
    assert letter.key == b"7", letter
    script.expect_exact()
    server.execute("UPDATE items SET amount = 7 WHERE id = 7")
    job("savepoint", "create", "copy", "first")
    for edits in ({"has_topic": True}, {"mirror": "other"}, {"least": 10}):
        script = script.edited(**edits)
        job("upgrade", "copy", script.path, error="--resync")
        job("upgrade", "copy", script.path, "--resync")
        assert not script.differences()
    job("upgrade", "copy", script.path, "--drop-state", "in.items.rows", error="--resync")
    for change, cause in [
            (drop_slots, "is missing"), (lambda: cluster.admin.delete_topics(["feed"])["feed"].result(30), "feed was deleted"),
            (lambda: server.execute(f"DROP TABLE totals; {TOTALS}"), "was replaced or restored")]:
        job("scale", "copy", "0")
        expect_status("a halted job", lambda found: found["state"] == "halted")
        change()
        server.execute("DELETE FROM items WHERE id = (SELECT max(id) FROM items)")
        job("scale", "copy", "1")
        expect_advice(cause)
        job("resync", "copy", "--yes")
        assert not script.differences()
    job("savepoint", "restore", "copy", "first", "--yes")
    server.execute("DELETE FROM items WHERE id = 20")
    script.expect_exact()
    for has_topic, cause in [(True, "topic feed had records"), (False, "had rows before the job began")]:
        remove_job()
        server.execute("DELETE FROM items WHERE id = (SELECT max(id) FROM items)")
        script = script.edited(has_topic=has_topic)
        submit(script)
        expect_advice(cause)
        job("resync", "copy", "--yes")
        assert not script.differences()
        expect_healthy()
    remove_job()
    check_keyless_and_shared()


def check_keyless_and_shared():
    """One sink has rows of another writer, and one also depends on a topic. The source table has equal rows."""
    server.execute("""
        CREATE TABLE visits (shop int); ALTER TABLE visits REPLICA IDENTITY FULL; INSERT INTO visits VALUES (1), (1), (1), (2);
        CREATE TABLE counts (id int PRIMARY KEY, n bigint); INSERT INTO counts VALUES (99, 99);
        CREATE TABLE joined (LIKE counts INCLUDING ALL)""")
    produce("shops", '{"id":1}\n{"id":2}\n{"id":3}\n')
    path = options.dir / "copy.sql"
    path.write_text(f"""
        CREATE TABLE visits (shop INT) WITH ({source("visits")});
        CREATE TABLE counts (id INT, n BIGINT, {KEY}) WITH ({jdbc("counts")}, 'sink.shared' = 'true');
        CREATE TABLE shops (id INT) WITH ('connector' = 'kafka', 'topic' = 'shops', 'format' = 'json');
        CREATE TABLE joined (id INT, n BIGINT, {KEY}) WITH ({jdbc("joined")});
        EXECUTE STATEMENT SET BEGIN
            INSERT INTO counts SELECT shop, COUNT(*) FROM visits GROUP BY shop;
            INSERT INTO joined SELECT id, COUNT(*) FROM visits JOIN shops ON id = shop GROUP BY id;
        END;""")
    job("submit", path)

    def expect(*rows):
        wait_for_value("the counts", lambda: [server.execute(f"TABLE {name} ORDER BY id") for name in ("counts", "joined")],
                       [[*rows, (99, 99)], [*rows]].__eq__, details=details)

    expect((1, 3), (2, 1))
    job("scale", "copy", "0")
    expect_status("a halted job", lambda found: found["state"] == "halted")
    drop_slots()
    server.execute("DELETE FROM visits WHERE ctid = (SELECT min(ctid) FROM visits); INSERT INTO visits VALUES (2), (3)")
    job("scale", "copy", "1")
    assert "sink counts is shared" in job("resync", "copy", "--yes").stderr
    expect((1, 2), (2, 2), (3, 1))
    server.execute("UPDATE visits SET shop = 3 WHERE shop = 1")
    expect((2, 2), (3, 3))
    path.write_text(f"""
        CREATE TABLE visits (shop INT) WITH ({source("visits")});
        CREATE TABLE counts (id INT, n BIGINT, {KEY}) WITH ({jdbc("counts")});
        INSERT INTO counts SELECT 99, COUNT(*) FROM visits""")
    job("submit", path, "--name", "owner", error=...)
    wait_until("the resync", lambda: not job("resync", "owner", "--yes", error=...).returncode, interval=1)
    assert server.execute("TABLE counts") == [(99, 5)]
    server.execute("INSERT INTO visits VALUES (1)")
    expect_advice("the resync of another job has deleted rows")


def check_seeded():
    chance, script = random.Random(options.seed), Script(has_topic=False)

    def write():
        for _ in range(chance.randrange(1, 8)):
            server.execute(chance.choice([
                "INSERT INTO items VALUES (%(id)s, %(n)s, %(amount)s, 'new') ON CONFLICT DO NOTHING",
                "UPDATE items SET amount = %(amount)s, shop = %(n)s WHERE id BETWEEN %(id)s AND %(id)s + 5",
                "UPDATE items SET note = 'n' || %(n)s WHERE id = %(id)s", "DELETE FROM items WHERE id = %(id)s"]),
                {"id": chance.randrange(1, 80), "n": chance.randrange(5),
                 "amount": decimal.Decimal(chance.randrange(99_999)) / 1000})

    def ddl():
        server.execute(chance.choice([
            "TRUNCATE low", "ALTER TABLE items ALTER shop TYPE int USING shop + 1",
            f"ALTER TABLE items ADD extra{chance.randrange(10**9)} int",
            ("ALTER TABLE items DETACH PARTITION high; UPDATE high SET note = 'moved'; DELETE FROM high WHERE id % 3 = 0; "
             "ALTER TABLE items ATTACH PARTITION high DEFAULT")]))

    def upgrade():
        nonlocal script
        edited = script.edited(**chance.choice([
            {"scale": chance.randrange(4)}, {"label": chance.choice(["note", "UPPER(note)", "LOWER(note) || '!'"])},
            {"mirror": f"mirror{chance.randrange(3)}"}, {"has_topic": not script.has_topic}, {"least": chance.randrange(20)}]))
        if job("upgrade", "copy", edited.path, error=...).returncode:
            job("upgrade", "copy", edited.path, "--resync", "--wait", "20s", error=...)
        script = edited

    def resubmit():
        remove_job()
        write()
        submit(script)

    def kill():
        name = chance.choice(["worker-1", 1])
        cluster.local("kill", name)
        write()
        cluster.local("start", name)

    def interrupted_resync():
        job("resync", "copy", "--yes", "--wait", "1s", error=...)
        time.sleep(chance.random() * 3)
        kill()

    def lose_slot():
        drop_slots()
        write()

    def rescale():
        job("rescale", "copy", "--lanes", str(chance.randrange(1, 4)))

    def drop_table():
        shutil.rmtree(options.dir / "lake/default" / script.mirror)
        server.execute("INSERT INTO items VALUES (%s, 0, 0, 'after')", [1000 + chance.randrange(10**9)])

    def outcome():
        text = job("describe", "copy", "-o", "json", error=...).stdout
        found = json.loads(text or "{}")
        if ADVICE in (found.get("trouble") or ""):
            return "advice"
        return found.get("health") == "good" and not script.differences() and "exact"

    submit(script)
    script.expect_exact()
    actions = [ddl, ddl, upgrade, upgrade, resubmit, kill, interrupted_resync, lose_slot, rescale, drop_table]
    # Every ten steps have each action.
    remaining = []
    for number in range(options.steps):
        remaining = remaining or chance.sample(actions, len(actions))
        action = remaining.pop()
        action()
        write()
        step = f"seed {options.seed}, step {number} ({action.__name__})"
        result = wait_until(step, outcome, 240, interval=0.5, details=lambda: f"{script.differences()}\n{details()}")
        print(step, result, flush=True)
        if result == "advice":
            job("resync", "copy", "--yes")
            assert not script.differences(), step
            expect_healthy()


def check_large():
    """The rows have 2 kB, so the table exceeds the worker's memory limit. The script has no settings."""
    cluster.local("kill", "worker-1")
    with open(cluster.description["workers"][0]["config_file"], "a", encoding="utf-8") as file:
        file.write(f"millrace.worker.memory.max.bytes={LIMIT_MIB << 20}\nmillrace.worker.processors=2\n")
    cluster.local("start", "worker-1")

    columns = "id BIGINT, " + ", ".join(f"n{index} INT, t{index} STRING" for index in range(4)) + f", at TIMESTAMP(6), {KEY}"
    values = ", ".join(f"n % {1000 + index} AS n{index}, rpad('text-' || n % {9973 + index}, 480, '.') AS t{index}"
                       for index in range(4))
    server.execute(f"""
        CREATE TABLE big AS SELECT n::bigint AS id, {values}, localtimestamp AS at FROM generate_series(1, {options.rows}) n;
        ALTER TABLE big ADD PRIMARY KEY (id)""")
    path = options.dir / "copy.sql"
    path.write_text(f"""
        CREATE TABLE big ({columns}) WITH ({source("big")}); CREATE TABLE mirror ({columns}) WITH ({iceberg("big", "10 s")});
        INSERT INTO mirror SELECT * FROM big""")
    peak = 0

    def expect():
        wanted = server.execute("SELECT count(*), sum(id)::bigint, sum(n3) FROM big")

        def found():
            nonlocal peak
            report = status()
            assert not report["restarts"], details()
            for process in Path("/proc").glob("[0-9]*"):
                try:
                    if str(options.dir).encode() in (line := (process / "cmdline").read_bytes()) and b"job-run" in line:
                        peak = max(peak, int(re.search(r"VmData:\s*(\d+)", (process / "status").read_text())[1]))
                except (OSError, TypeError):
                    pass
            if report["health"] != "good" or any(connector["backlog"] > 10 for connector in report["connectors"]):
                return None
            query = "SELECT count(*), sum(id), sum(n3) FROM iceberg_scan(?)"
            return lake.duckdb.execute(query, [lake.table(options.dir / "lake/default/big").metadata_location]).fetchall()

        started = time.monotonic()
        wait_for_value("the copy", found, lambda rows: rows == wanted, 1500, interval=3, details=details)
        print(f"{time.monotonic() - started:.0f} s, at most {peak >> 10} MiB", flush=True)

    job("submit", path)
    expect()
    server.execute("DELETE FROM big WHERE id % 1000 = 0; UPDATE big SET n3 = 0 WHERE id % 1000 = 1")
    expect()


# Jobs run as another user.
(options.dir / "lake").mkdir()
(options.dir / "lake").chmod(0o777)
cluster, lake = Cluster(options.millrace, str(options.dir / "cluster"), 1, workers=1), Lake()
with PostgresServer(settings={"wal_level": "logical", "fsync": "off"}) as server:
    server.execute("""
        CREATE TABLE items (id bigint PRIMARY KEY, shop int, amount numeric(12, 3), note text) PARTITION BY RANGE (id);
        CREATE TABLE low PARTITION OF items FOR VALUES FROM (0) TO (20); CREATE TABLE high PARTITION OF items DEFAULT;
        INSERT INTO items SELECT n, n % 5, n + 0.444, 'note ' || n FROM generate_series(1, 40) n""")
    server.execute(TOTALS)
    if options.scenario == "repairs":
        server.execute("CREATE TABLE children (id int REFERENCES totals ON DELETE CASCADE)")
    {"repairs": check_repairs, "edits": check_edits, "seeded": check_seeded, "large": check_large}[options.scenario]()
print("capture_resync: ok")
