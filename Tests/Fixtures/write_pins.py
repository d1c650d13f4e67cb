"""The part `pins`: a halted PySpark job with a secret, and a halted SQL job. Their results depend on their pins."""
import shutil
from pathlib import Path

from broker import upgrade_pins
from broker.upgrade_cluster import FILES, SPARK_PYTHON

TOKYO_HOURS = 9
LIMIT = 6
SCRIPT = f"""\
CREATE TABLE numbers (n BIGINT, rest BIGINT) WITH ('connector' = 'kafka', 'topic' = 'pinned-numbers', 'format' = 'json');
CREATE TABLE pairs (a BIGINT, b BIGINT) WITH ('connector' = 'kafka', 'topic' = 'paired-pairs', 'format' = 'json');
CREATE TABLE firsts (n BIGINT, PRIMARY KEY (n) NOT ENFORCED)
WITH ('connector' = 'upsert-kafka', 'topic' = 'paired-firsts', 'key.format' = 'json', 'value.format' = 'json');
EXECUTE STATEMENT SET BEGIN
INSERT INTO pairs SELECT a.n, b.n FROM numbers a JOIN numbers b ON (a.rest = b.rest AND a.n = 1) OR (a.rest = b.rest AND a.n = 2);
INSERT INTO firsts SELECT n FROM numbers LIMIT {LIMIT};
END;
"""


def step(run):
    """The input of a run, and the results after it."""
    numbers = range(4 * run + 4)
    return {
        "input": [{"n": n, "rest": n % 4} for n in numbers[-4:]],
        "results": {
            "times": [[n, f"{(n + TOKYO_HOURS) % 24:02}"] for n in numbers],
            "counts": [['{"r":"{}"}', len(numbers)]],
            "pairs": [[n % 4, n] for n in numbers if n % 4 in (1, 2)],
            "firsts": [[n] for n in numbers[:LIMIT]],
        },
    }


def write(writer):
    for topic in ("pinned-numbers", "pinned-counts", "paired-pairs"):
        writer.create_topic(topic, 1, {})
    writer.create_topic("paired-firsts", 1, {"cleanup.policy": "compact"})

    secret = writer.root / "secrets/pinned/database"
    secret.parent.mkdir(parents=True, exist_ok=True)
    secret.write_text(upgrade_pins.DATABASE.name)
    shutil.copy(Path(__file__).with_name("spark_pinned.py"), FILES / "pinned.py")
    (FILES / "paired.sql").write_text(SCRIPT)

    writer.command("job", "submit", FILES / "paired.sql")
    writer.command("job", "submit", FILES / "pinned.py", "--python", SPARK_PYTHON, "--on", "worker-1",
                   "--conf", "spark.sql.session.timeZone=Asia/Tokyo", "--conf", "spark.millrace.exactFunctions=false")
    upgrade_pins.process(writer, step(0))
    writer.expected["pins"] = {"stopped": step(0)["results"], "steps": [step(run) for run in range(1, 5)]}
