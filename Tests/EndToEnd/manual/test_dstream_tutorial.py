"""The DStream tutorial, run as written. Its Python blocks must be parts of the programs in Examples/PySpark."""
import json

import psycopg
import pytest
from harness import ROOT
from harness.markdown import code_blocks
from harness.postgres_server import PostgresServer
from harness.waiting import wait_for_value, wait_until

from manual.page_shell import PageShell

PYTHON = ROOT / ".venv/spark/bin/python"
SLIDE_MS = 4000
# The commit of each write waits while the test holds the lock.
GATE = """
CREATE FUNCTION wait_for_lock() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
CREATE CONSTRAINT TRIGGER gate AFTER INSERT ON page_views INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION wait_for_lock();
"""


def table_rows(database):
    return set(database.execute("SELECT (extract(epoch FROM window_end) * 1000)::bigint, page, views FROM page_views"))


def file_rows(shell):
    return {(int(part.parent.name.removeprefix("views-")), line.split()[0], int(line.split()[1]))
            for part in shell.directory.glob("site/windows/views-*/part-*") for line in part.read_text().splitlines()}


def panel_rows(shell):
    panel, = json.loads(shell.run("millrace dashboard describe page_views Pages -o json"))["panels"]
    return {(int(row["key"]), page, views) for row in panel["rows"] for page, views in row["value"].items()}


def compare_outputs(shell, database):
    """All three outputs have the same rows, up to the table's last window."""
    expected = table_rows(database)
    last = max(expected)[0]
    for read in (file_rows, panel_rows):
        wait_for_value(f"{read.__name__} to equal {expected}", lambda read=read: {row for row in read(shell) if row[0] <= last},
                       expected.__eq__, interval=0.5, details=shell.logs)


def repeat_a_batch(shell, server, database):
    """The job gets bad records, and its worker is killed after PostgreSQL has received the commit of a window."""
    (shell.directory / "bad").write_bytes(b'not JSON\n\xff\n[]\n{}\n{"page": 7}\n{"page": "\\u0000"}\n{"page": "\\ud800"}\n')
    shell.run("millrace produce views bad")
    wait_for_value("the warnings", shell.logs, lambda text: text.count("skipped a record") >= 7, interval=0.5)

    database.execute(GATE)
    database.execute("SELECT pg_advisory_lock(1)")
    shell.run("python Examples/PySpark/send_views.py /late /late")
    waiting = "SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"
    wait_until("a commit", lambda: database.execute(waiting).fetchone(), details=shell.logs)

    before = max(table_rows(database))[0]
    shell.run(f"millrace local kill worker-1 --dir {shell.directory}/site/cluster")
    database.execute("SELECT pg_advisory_unlock(1)")
    interrupted = wait_for_value("the rows of the killed run", lambda: max(table_rows(database))[0], lambda end: end > before)

    shell.run(f"millrace local start worker-1 --dir {shell.directory}/site/cluster")
    rows = wait_for_value("later windows", lambda: table_rows(database),
                          lambda rows: any(end > interrupted and page == "/late" for end, page, _ in rows), details=shell.logs)
    assert {views for _, page, views in rows if page == "/late"} <= {1, 2}, rows
    assert {page for _, page, _ in rows} == {"/cart", "/help", "/home", "/late"}, rows
    ends = sorted({end for end, _, _ in rows})
    assert ends == list(range(ends[0], ends[-1] + 1, SLIDE_MS)), ends
    # The window from before the kill still has the first views, once.
    assert (interrupted + SLIDE_MS, "/home", 3) in rows, rows
    assert "duplicate key" not in server.log(), server.log()


@pytest.fixture
def server():
    with PostgresServer(password="superuser", settings={"fsync": "off"}) as server:
        yield server


@pytest.fixture
def shell(millrace, directory, server):
    (directory / "Examples").symlink_to(ROOT / "Examples")
    shell = PageShell(directory, server, [millrace, PYTHON], "page_views")
    shell.environment["PYSPARK_PYTHON"] = str(PYTHON)
    yield shell

    # A failed test does not reach the page's last block.
    shell.attempt(f"millrace local down --dir {directory}/site/cluster")


@pytest.mark.core
@pytest.mark.parametrize("faults", [pytest.param(False, id="page"), pytest.param(True, id="faults", marks=pytest.mark.slow)])
def test_dstream_tutorial(shell, server, directory, faults):
    programs = "".join((ROOT / "Examples/PySpark" / name).read_text() for name in ("send_views.py", "page_views.py"))
    page = (ROOT / "Examples/PySpark/page_views.md").read_text()
    *blocks, (_, clean_up) = code_blocks(page.replace("5432", str(server.port)).replace("/tmp/site", str(directory / "site")))
    assert [label for label, _ in blocks].count("text") == 2

    for (label, code), (next_label, shown) in zip(blocks, [*blocks[1:], ("", "")], strict=True):
        if label == "python":
            assert code in programs, code
        elif next_label == "text":
            shell.wait_for(code, shown)
        elif label == "sh":
            shell.run(code)

    with psycopg.connect(server.url, dbname="site", password=server.password, autocommit=True) as connection:
        if faults:
            repeat_a_batch(shell, server, connection)
        compare_outputs(shell, connection)

    shell.run(clean_up)
