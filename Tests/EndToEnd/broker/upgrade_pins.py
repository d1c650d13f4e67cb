"""Check and continue the jobs that Tests/Fixtures/write_pins.py writes with these functions."""
import contextlib
import json
import sqlite3

from broker.upgrade_cluster import FILES, SPARK_PYTHON, TIMEOUT, eventually, halt, job, same

DATABASE = FILES / "named-by-a-secret.db"
JOBS = ["pinned", "paired"]


def times():
    with contextlib.closing(sqlite3.connect(f"file:{DATABASE}?mode=ro", timeout=TIMEOUT, uri=True)) as connection:
        return list(map(list, connection.execute("SELECT n, substr(at, 12, 2) FROM times ORDER BY n")))


def results(cluster):
    def latest(topic):
        return {message.key() or message.offset(): message.value() for message in cluster.read(topic)}

    found = {name: sorted(list(json.loads(value).values()) for value in latest(f"paired-{name}").values() if value)
             for name in ("pairs", "firsts")}
    found["pairs"].sort(key=lambda pair: pair[1])
    found["counts"] = [[key.decode(), int(value)] for key, value in latest("pinned-counts").items()]
    with contextlib.suppress(sqlite3.OperationalError):
        found["times"] = times()
    return found


def process(cluster, step):
    cluster.send("pinned-numbers", [(None, json.dumps(row)) for row in step["input"]])
    eventually("the results of the jobs", lambda: results(cluster), step["results"], interval=0.3)
    for name in JOBS:
        halt(cluster, name)


def check(cluster):
    same("results of the jobs", results(cluster), cluster.expected["pins"]["stopped"])


def restart(cluster):
    for name in JOBS:
        job(cluster, "scale", name, "1")


def write_program():
    """The program without the setting that has been removed."""
    path = FILES / "pinned.py"
    path.write_text(path.read_text().replace('.config("spark.millrace.exactFunctions", "false")', ""))
    return path


def upgrade(cluster):
    job(cluster, "upgrade", "pinned", write_program())
    job(cluster, "upgrade", "paired", FILES / "paired.sql", "--reset")
    restart(cluster)


def submit_again(cluster):
    """The new bundles have no predecessors, so only the checkpoints have the pins."""
    for name in JOBS:
        job(cluster, "cancel", name)
    job(cluster, "submit", FILES / "paired.sql")
    job(cluster, "submit", write_program(), "--python", SPARK_PYTHON, "--on", "worker-1",
        "--conf", "spark.sql.session.timeZone=Asia/Tokyo")


def resume(cluster):
    expected = cluster.expected["pins"]
    for start, step in zip([restart, restart, upgrade, submit_again], expected["steps"], strict=True):
        start(cluster)
        process(cluster, step)
        expected["stopped"] = step["results"]
