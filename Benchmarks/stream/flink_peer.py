"""Run the join or the session windows in Flink SQL. See `Peer` in common/peers.py for the protocol."""
import json
import sys
from importlib.metadata import version

from pyflink.common import Configuration
from pyflink.java_gateway import get_gateway
from pyflink.table import EnvironmentSettings, TableEnvironment

from Benchmarks.stream.workloads import GAP_SECONDS, OUT_OF_ORDERNESS_SECONDS, WITHIN_SECONDS, WORKLOADS

RESULT_COLUMNS = {
    "join": "ad STRING, `view` BIGINT, click BIGINT",
    "sessions": "`user` STRING, `start` BIGINT, `end` BIGINT, visits BIGINT",
}
QUERIES = {
    "join": f"""
        SELECT v.ad, v.id, c.id FROM `views` v JOIN clicks c ON v.ad = c.ad
        AND c.ts BETWEEN v.ts - INTERVAL '{WITHIN_SECONDS}' SECOND AND v.ts + INTERVAL '{WITHIN_SECONDS}' SECOND""",
    # MIN and MAX give the bounds in Unix milliseconds. Flink SQL can convert a timestamp to that unit only through a string.
    "sessions": f"""
        SELECT `user`, MIN(`time`), MAX(`time`) + {GAP_SECONDS * 1000}, COUNT(*)
        FROM visits GROUP BY `user`, SESSION(ts, INTERVAL '{GAP_SECONDS}' SECOND)""",
}


def run_query(name: str, parallelism: str, source: str, target: str) -> None:
    settings = {
        "parallelism.default": parallelism,
        "pipeline.object-reuse": "true",
        "state.backend.type": "hashmap",
        "execution.checkpointing.mode": "EXACTLY_ONCE",
        "execution.checkpointing.interval": "10 s",
        "execution.checkpointing.dir": f"file://{target}/checkpoints",
        "restart-strategy.type": "none",
        "table.local-time-zone": "UTC",
        "rest.bind-address": "127.0.0.1",
        "jobmanager.bind-host": "127.0.0.1",
        "taskmanager.bind-host": "127.0.0.1",
    }
    configuration = Configuration()
    for key, value in settings.items():
        configuration.set_string(key, value)
    tables = TableEnvironment.create(
        EnvironmentSettings.new_instance().in_streaming_mode().with_configuration(configuration).build())
    workload = WORKLOADS[name]
    for topic in workload.inputs:
        # One file per input: Flink reads the files of a directory in no fixed order, which would make records late.
        tables.execute_sql(f"""
            CREATE TABLE `{topic}` (
                id BIGINT, `{workload.key_field}` STRING, `time` BIGINT, ts AS TO_TIMESTAMP_LTZ(`time`, 3),
                WATERMARK FOR ts AS ts - INTERVAL '{OUT_OF_ORDERNESS_SECONDS}' SECOND
            ) WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = 'file://{source}/{topic}.json')""")
    tables.execute_sql(f"""
        CREATE TABLE results ({RESULT_COLUMNS[name]})
        WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = 'file://{target}/results')""")
    tables.execute_sql(f"INSERT INTO results {QUERIES[name]}").wait()


def main() -> None:
    name, parallelism = sys.argv[1:]
    get_gateway()
    print(f"ready {version('apache-flink')}", flush=True)
    for line in sys.stdin:
        run_query(name, parallelism, *json.loads(line))
        print("done", flush=True)


if __name__ == "__main__":
    main()
