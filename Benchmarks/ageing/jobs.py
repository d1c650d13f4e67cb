"""The suite's jobs and their topics."""
from pathlib import Path

from harness import ROOT

INPUT = "events"
WINDOW_MS = 20_000  # As in the two window queries.

TEN_JOBS = ("filter", "count", "complete", "window", "parquet", "foreach", "dstream", "sql-filter", "sql-count", "sql-window")
LAKE_JOBS = ("delta", "iceberg")
OUTPUT_TOPICS = {job: f"{job}-out" for job in TEN_JOBS if job not in ("parquet", "foreach", "dstream")}

SQL_INPUT = f"""
    CREATE TABLE events (id BIGINT, `key` STRING, ms BIGINT, ts AS TO_TIMESTAMP_LTZ(ms, 3),
        WATERMARK FOR ts AS ts - INTERVAL '5' SECOND) WITH ('connector' = 'kafka', 'topic' = '{INPUT}', 'format' = 'json');"""
SQL_QUERIES = {
    "sql-filter": """
        CREATE TABLE results (id BIGINT, `key` STRING, ms BIGINT)
            WITH ('connector' = 'kafka', 'topic' = 'sql-filter-out', 'format' = 'json');
        INSERT INTO results SELECT id, `key`, ms FROM events WHERE MOD(id, 2) = 0""",
    "sql-count": """
        CREATE TABLE results (`key` STRING, n BIGINT, PRIMARY KEY (`key`) NOT ENFORCED)
            WITH ('connector' = 'upsert-kafka', 'topic' = 'sql-count-out', 'key.format' = 'raw', 'value.format' = 'json');
        INSERT INTO results SELECT `key`, COUNT(*) FROM events GROUP BY `key`""",
    "sql-window": """
        CREATE TABLE results (`key` STRING, n BIGINT, id BIGINT)
            WITH ('connector' = 'kafka', 'topic' = 'sql-window-out', 'format' = 'json');
        INSERT INTO results SELECT `key`, COUNT(*), MIN(id) FROM TUMBLE(TABLE events, DESCRIPTOR(ts), INTERVAL '20' SECOND)
            GROUP BY `key`, window_start, window_end""",
}


def submit_arguments(job: str, scripts: Path, outputs: Path) -> list[str | Path]:
    """Return the last arguments of `millrace job submit`. A SQL job's script is written to `scripts`."""
    if job in SQL_QUERIES:
        script = scripts / f"{job}.sql"
        script.write_text(SQL_INPUT + SQL_QUERIES[job], encoding="utf-8")
        return [script]

    program = Path(__file__).with_name("dstream_program.py" if job == "dstream" else "query_program.py")
    environment = "test" if job in LAKE_JOBS else "spark"
    return [program, "--python", ROOT / ".venv" / environment / "bin/python", "--", job, outputs]


def topic_kind(topic: str) -> str:
    """Group a job's internal topics by their last word, so that a new kind of topic gets its own row."""
    if topic == INPUT:
        return "input"

    if topic in OUTPUT_TOPICS.values():
        return "outputs"

    return f"JOB.{topic.rpartition('.')[2]}" if "." in topic else topic


def topic_owner(topic: str) -> str | None:
    job = topic.partition(".")[0].removesuffix("-out")
    return job if job in TEN_JOBS + LAKE_JOBS else None
