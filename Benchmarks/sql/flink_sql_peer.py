"""Run the scripts of Benchmarks/sql in Flink. See `Peer` in common/peers.py; the input is a script, and there is no output."""
import json
import sys
from importlib.metadata import version
from pathlib import Path

from pyflink.common import Configuration
from pyflink.java_gateway import get_gateway
from pyflink.table import EnvironmentSettings, TableEnvironment

SETTINGS = {
    "parallelism.default": "1",
    "pipeline.object-reuse": "true",
    "state.backend.type": "hashmap",
    "table.exec.mini-batch.enabled": "true",
    "table.exec.mini-batch.allow-latency": "2 s",
    "table.exec.mini-batch.size": "50000",
    "restart-strategy.type": "none",
    "table.local-time-zone": "UTC",
    "rest.bind-address": "127.0.0.1",
    "jobmanager.bind-host": "127.0.0.1",
    "taskmanager.bind-host": "127.0.0.1",
}


def run_script(script: str) -> None:
    configuration = Configuration()
    for key, value in SETTINGS.items():
        configuration.set_string(key, value)
    tables = TableEnvironment.create(
        EnvironmentSettings.new_instance().in_streaming_mode().with_configuration(configuration).build())
    for statement in script.split(";"):
        tables.execute_sql(statement).wait()


def main() -> None:
    get_gateway()
    print(f"ready {version('apache-flink')}", flush=True)
    for line in sys.stdin:
        run_script(Path(json.loads(line)[0]).read_text(encoding="utf-8"))
        print("done", flush=True)


if __name__ == "__main__":
    main()
