"""The examples of common tasks, run as written."""
import os
import re
import sqlite3
from contextlib import closing

from harness import ROOT
from harness.markdown import code_blocks
from harness.postgres_server import PostgresServer

PYTHON = ROOT / ".venv/spark/bin/python"


def examples(page, language):
    return [code for label, code in code_blocks((ROOT / "docs" / page).read_text()) if label == language]


def test_topics_page(millrace, cluster, run):
    environment = {"PATH": f"{millrace.parent}:{os.environ['PATH']}", "MILLRACE_BOOTSTRAP_SERVER": cluster().bootstrap}

    def shell(code):
        return run("bash", "-ec", code, env=environment).stdout

    create, read, reset, grow, delete, queue, drop_queue = examples("cluster/topics.md", "sh")
    shell(create)
    assert sorted(shell(read).splitlines()) == ["ada paid 12", "bao paid 7"]
    assert re.search(r"retention\.ms\s+86400000", shell(examples("cluster/retention.md", "sh")[0]))
    shell(reset)
    assert sorted(shell(read).splitlines()) == ["ada paid 12", "ada paid 12", "bao paid 7", "bao paid 7"]
    shell(grow + "millrace consume orders --partition 5 --exit")
    assert "orders" not in shell(delete + "millrace topic list")
    assert shell(queue).splitlines()[-3:] == ["1", "2", "3"]
    assert "workers" in shell(drop_queue)
    assert "workers" not in shell("millrace group list")
    assert "KafkaProducer" in shell(examples("cluster/monitoring.md", "sh")[0])


def test_tiered_storage_page(millrace, directory, run):
    commands = examples("cluster/tiered-storage.md", "sh")[0].replace("/tmp/", f"{directory}/")
    try:
        result = run("bash", "-ec", commands, env={"PATH": f"{millrace.parent}:{os.environ['PATH']}"})
    finally:
        run(millrace, "local", "down", "--dir", directory / "tiered")
    assert "100000" in result.stdout.splitlines()
    assert list((directory / "tiered-store").glob("*/millrace-store"))


def test_first_scripts_of_connector_pages(millrace, directory, run):
    def first_script(page):
        return run(millrace, "sql", examples(f"connectors/{page}.md", "sql")[0], cwd=directory).stdout

    assert first_script("README").splitlines() == ["+I[1, 1]", "+I[2, 4]", "+I[3, 9]"]
    first_script("iceberg")
    assert list((directory / "lake/shop/stock").rglob("*.parquet"))


def test_csv_files_stream_to_parquet_and_sqlite(millrace, cluster, directory, run):
    (directory / "incoming").mkdir()
    (directory / "incoming/a.csv").write_text("id,day,total\n1,2026-03-02,9.5\n2,2026-03-03,4\n")
    program = examples("connectors/files.md", "python")[0] + examples("connectors/databases.md", "python")[2]
    program = program.replace("/srv/data", str(directory)).replace("awaitTermination", "processAllAvailable")
    (directory / "app.py").write_text(program + "print(sorted(row.total for row in spark.read.parquet('lake').collect()))")
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", PYTHON, "app.py", cwd=directory)
    assert result.stdout == "[4.0, 9.5]\n"
    with closing(sqlite3.connect(directory / "shop.db")) as database:
        assert database.execute("SELECT id, total FROM orders ORDER BY id").fetchall() == [(1, 9.5), (2, 4.0)]


def test_first_stream_to_postgresql(millrace, cluster, directory, run):
    program = examples("connectors/databases.md", "python")[0].replace(".awaitTermination()", "") + (
        "query, = spark.streams.active\n"
        "while not any(batch.numInputRows for batch in query.recentProgress):\n"
        "    query.awaitTermination(0.1)\n")
    (directory / "database-password").write_text("secret-of-app")
    with PostgresServer(password="superuser") as server:
        server.execute("CREATE ROLE app LOGIN PASSWORD 'secret-of-app'")
        server.execute("GRANT CREATE ON SCHEMA public TO app")
        (directory / "app.py").write_text(program.replace("localhost:5432/shop", f"127.0.0.1:{server.port}/postgres"))
        run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", PYTHON, "--secrets-dir", directory, "app.py",
            cwd=directory)
        assert server.execute("SELECT min(value) FROM ticks") == [(0,)]
