"""Check and continue the halted jobs of a fixture, which Tests/Fixtures/write_jobs.py writes with these functions."""
import functools
import json
import shutil
import subprocess

from harness.iceberg import Lake
from harness.postgres_server import PostgresServer

from broker.upgrade_cluster import FILES, TIMEOUT, eventually, halt, job, same

SERVER_SETTINGS = {"wal_level": "logical", "fsync": "off", "wal_init_zero": "off"}
COPIES = {"mirror": "SELECT * FROM stock ORDER BY id",
          "shops": "SELECT shop, count(*), sum(units) FROM stock GROUP BY shop ORDER BY shop"}
lake = functools.cache(Lake)


def spark_output(cluster):
    return {topic: sorted(message.value().decode() for message in cluster.read(topic)) for topic in ("app-copies", "app-counts")}


def iceberg_rows(table):
    return list(map(list, lake().rows(FILES / "lake/default" / table) or []))


def sales():
    return [row[:2] for row in iceberg_rows("sales")]


def copies():
    return {table: iceberg_rows(table) for table in COPIES}


def wait_for_copy(server):
    """Wait until the Iceberg tables equal PostgreSQL's results, and return them."""
    expected = {table: list(map(list, server.execute(query))) for table, query in COPIES.items()}
    eventually("the copies of the table stock", copies, expected, interval=0.5)
    return expected


def wal_position(server):
    return int(server.execute("SELECT pg_current_wal_lsn() - '0/0'")[0][0])


def switch_wal(server):
    server.execute("SELECT pg_logical_emit_message(false, 'filler', ''), pg_switch_wal()")


def object_ids(server):
    return list(server.execute("SELECT prrelid::int, prpubid::int, oid::int FROM pg_publication_rel")[0])


def check(cluster):
    expected = cluster.expected["jobs"]
    same("output of the PySpark job", spark_output(cluster), expected["spark"]["stopped"])
    same("savepoints", json.loads(job(cluster, "savepoint", "list", "app", "-o", "json")), expected["spark"]["savepoints"])
    same("copies of the table stock", copies(), expected["capture"]["stopped"])
    same("the table sales", sales(), expected["table"]["stopped"])


def resume_spark_job(cluster, expected):
    """The release's bundle continues from its checkpoints, and then repeats the input since its savepoint."""
    job(cluster, "scale", "app", "1")
    eventually("output of the PySpark job", lambda: spark_output(cluster), expected["resumed"], interval=0.5)
    job(cluster, "savepoint", "restore", "app", "first", "--yes")
    eventually("output after the restore", lambda: spark_output(cluster), expected["restored"], interval=0.5)
    expected["stopped"] = scale_spark_job(cluster, expected["restored"])
    halt(cluster, "app")


def scale_spark_job(cluster, output):
    """The release's worker has no pool key. With one, the job's two lanes run in two processes."""
    subprocess.run([cluster.program, "cluster", "pool-key", "--dir", cluster.folder], stdout=subprocess.DEVNULL, check=True)
    for action in ("stop", "start"):
        cluster.local(action, "worker-1")
    job(cluster, "scale", "app", "2")
    eventually("the processes of the queries", lambda: [query["processes"] for query in json.loads(
        job(cluster, "describe", "app", "-o", "json", check=False))["queries"]], [2, 2], interval=0.5)
    cluster.send("app-words", [(None, word) for word in "abcd"])
    output = {"app-copies": sorted([*output["app-copies"], "<a>", "<b>", "<c>", "<d>"]),
              "app-counts": sorted([*output["app-counts"], "a5", "b3", "c3", "d2"])}
    eventually("output in two processes", lambda: spark_output(cluster), output, interval=0.5)
    return output


def resume_capture(cluster, expected):
    """The job continues at its position in the WAL.

    A data directory is specific to one version of PostgreSQL, so the test builds an equivalent server. It has one more row
    before the job's position. That row reaches the copy only if the job takes a new snapshot or reads the slot from its start.
    """
    with PostgresServer(settings=SERVER_SETTINGS, port=expected["port"]) as server:
        for statement in expected["definitions"]:
            server.execute(statement)
        same("object ids in the new PostgreSQL server", object_ids(server), expected["object ids"])
        server.execute("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", [expected["slot"]])
        for statement in [*expected["history"], "INSERT INTO stock VALUES (999, 999, 999)"]:
            server.execute(statement)
        while wal_position(server) <= expected["position"]:
            switch_wal(server)
        for changes in (expected["input"], "UPDATE stock SET units = units + 3 WHERE id < 3"):
            server.execute(changes)
            rows = {table: [list(row) for row in server.execute(query) if row[0] != 999] for table, query in COPIES.items()}
            job(cluster, "scale", "capture", "1")
            eventually("copies of the table stock", copies, rows, interval=0.5)
            halt(cluster, "capture")
    expected["stopped"] = rows


def resume_table(cluster, expected):
    job(cluster, "scale", "table-sales", "1")
    eventually("the table sales", sales, expected["resumed"], interval=0.5)
    halt(cluster, "table-sales")
    expected["stopped"] = expected["resumed"]
    # The outbox now has the release's JSON rows and then typed rows. A sink that has lost its table writes them all again.
    outbox = "table-sales.out.lake"
    same("formats in the outbox", [message.value()[:1] for message in cluster.read(outbox)], [b"{"] * 20 + [b"\xf5"] * 10)
    shown = subprocess.run([cluster.program, "consume", outbox, "-e", "--committed", "-b", cluster.bootstrap],
                           stdout=subprocess.PIPE, timeout=TIMEOUT, check=True).stdout
    same("rows that consume shows", [[row["id"], row["item"]] for row in map(json.loads, shown.splitlines())],
         expected["resumed"])
    shutil.rmtree(FILES / "lake/default/sales")
    job(cluster, "scale", "table-sales", "1")
    eventually("the rewritten table sales", sales, expected["resumed"], interval=0.5)
    halt(cluster, "table-sales")


def resume(cluster):
    for key, step in {"spark": resume_spark_job, "capture": resume_capture, "table": resume_table}.items():
        step(cluster, cluster.expected["jobs"][key])
