"""A job copies a PostgreSQL table to Iceberg in S3, while writers run and the database, a worker and a broker are killed."""
import argparse
import contextlib
import json
import random
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
from harness.cluster import Cluster
from harness.iceberg import Lake, ordered
from harness.moto_server import REGION, Moto
from harness.postgres_server import PostgresServer
from harness.waiting import wait_until

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", type=Path, required=True)
options = parser.parse_args()

COLUMNS = "id BIGINT, shop INT, amount DECIMAL(12, 2), note STRING, placed TIMESTAMP(6), PRIMARY KEY (id) NOT ENFORCED"
STATEMENTS = [
    "INSERT INTO orders VALUES (%(id)s, %(n)s, 0.25, %(note)s, now()) ON CONFLICT DO NOTHING",
    "UPDATE orders SET amount = amount + 1.01 WHERE id BETWEEN %(id)s AND %(id)s + 10",
    "UPDATE orders SET note = %(note)s, shop = %(n)s WHERE id = %(id)s",
    "UPDATE orders SET id = -id WHERE abs(id) = %(id)s",
    "DELETE FROM orders WHERE id = %(id)s"]


def job(verb, *words):
    return subprocess.run([options.millrace, "job", verb, "-b", cluster.bootstrap, *words], capture_output=True, text=True,
                          timeout=120, check=False)


def wait(what, condition):
    wait_until(what, condition, 120, interval=0.3, details=lambda: job("describe", "copy").stdout + job("logs", "copy").stdout)


def submit():
    sink = f"""'connector' = 'iceberg', 'warehouse' = 's3://lake/tables', 'sink.commit-interval' = '1 s',
        'aws.endpoint' = '{moto.endpoint}', 'aws.region' = '{REGION}'"""
    script = options.dir / "copy.sql"
    script.write_text(f"""
        CREATE TABLE orders ({COLUMNS}) WITH (
            'connector' = 'postgres-cdc', 'hostname' = '127.0.0.1', 'port' = '{server.port}', 'username' = '{server.USER}',
            'database-name' = 'postgres', 'table-name' = 'orders');
        CREATE TABLE mirror ({COLUMNS}) WITH ({sink});
        CREATE TABLE totals (shop INT, n BIGINT, total DECIMAL(38, 2), PRIMARY KEY (shop) NOT ENFORCED) WITH ({sink});
        EXECUTE STATEMENT SET BEGIN
            INSERT INTO mirror SELECT * FROM orders;
            INSERT INTO totals SELECT shop, COUNT(*), SUM(amount) FROM orders GROUP BY shop;
        END;""")
    result = job("submit", script, "--", "--lanes", "2")
    assert result.returncode == 0, result.stderr


def write(seed):
    """Transactions overlap and some roll back. Others fail by conflicts or the crash. A long note is stored outside its row."""
    chance = random.Random(seed)
    while not done.wait(0.05):
        with contextlib.suppress(psycopg.OperationalError, psycopg.IntegrityError), server.connect() as connection:
            while not done.is_set():
                with connection.transaction(force_rollback=chance.random() < 0.2):
                    for statement in chance.choices(STATEMENTS, k=3):
                        note = chance.choice([None, "short", chance.randbytes(2000).hex()])
                        connection.execute(statement, {"id": chance.randrange(1, 400), "n": chance.randrange(5), "note": note})
                        done.wait(0.02)


def rows(table, where=None):
    return lake.rows(f"s3://lake/tables/default/{table}", where)


def wait_for_new_row(marker):
    server.execute("INSERT INTO orders VALUES (%s, 9, 0)", [marker])
    wait(f"row {marker}", lambda: rows("mirror", f"id = {marker}"))


def inject_faults():
    wait_for_new_row(10_000)
    server.stop(crash=True)
    server.start()
    wait_for_new_row(10_001)
    cluster.local("kill", "worker-1")
    cluster.local("start", "worker-1")
    wait_for_new_row(10_002)
    cluster.local("kill", wait_until("the journal", lambda: cluster.partitions("copy.in.orders"))[0].leader)
    wait_for_new_row(10_003)


def check_idle_table():
    server.execute("CREATE TABLE unrelated AS SELECT generate_series(1, 1000)")
    [end] = server.execute("SELECT pg_current_wal_lsn()")

    def is_released():
        # A slot releases WAL only up to a record that the server otherwise writes every 15 s.
        server.execute("CHECKPOINT")
        return server.execute("SELECT 1 FROM pg_replication_slots WHERE restart_lsn >= %s", end)

    wait("the slot to release the WAL", is_released)
    source = json.loads(job("describe", "copy", "-o", "json").stdout)["connectors"][0]
    assert "retained_wal_bytes" in source["counters"] and "snapshots" not in source["counters"], source


cluster, done = Cluster(options.millrace, str(options.dir / "cluster"), 3, workers=1), threading.Event()
with Moto() as moto, PostgresServer(settings={"wal_level": "logical", "fsync": "off", "deadlock_timeout": "50ms"}) as server:
    lake = Lake(moto)
    moto.client("s3").create_bucket(Bucket="lake")
    moto.write_secrets(options.dir / "cluster/secrets/copy")
    server.execute("""
        CREATE TABLE orders (id bigint PRIMARY KEY, shop int, amount numeric(12, 2), note text, placed timestamp);
        INSERT INTO orders SELECT n, n % 5, n, 'seed', now() FROM generate_series(1, 1000) n""")
    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, seed) for seed in range(3)]
        try:
            submit()
            inject_faults()
        finally:
            done.set()
    for writer in writers:
        writer.result()
    expected = ordered(server.execute("SELECT * FROM orders"))
    wait("the copy", lambda: rows("mirror") == expected)
    for condition in ("id < 0", "amount > 150.50 AND shop = 2", "note IS NULL", "note >= 'se'"):
        assert rows("mirror", condition) == ordered(server.execute(f"SELECT * FROM orders WHERE {condition}")) != [], condition
    expected = ordered(server.execute("SELECT shop, count(*), sum(amount) FROM orders GROUP BY shop"))
    wait("the totals", lambda: rows("totals") == expected)
    server.execute("TRUNCATE orders")
    check_idle_table()
    wait("empty tables", lambda: rows("mirror") == rows("totals") == [])
print("lakehouse_faults: ok")
