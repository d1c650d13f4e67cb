"""The PySpark program that Millrace, Spark and Sail run. See `Peer` in common/peers.py for the protocol.

Its argument is the system. The name of the output directory selects the workload.
"""
import json
import sys
import traceback
from pathlib import Path

from pyspark.sql import SparkSession

from Benchmarks.everyday.program import SETTINGS
from Benchmarks.wide.catalog import WORKLOADS
from Benchmarks.wide.workload import Run

REPOSITORY = Path(__file__).resolve().parents[2]


def session(system: str) -> tuple[SparkSession, object]:
    """Return also the server, which must stay alive."""
    if system == "Sail":
        from pysail.spark import SparkConnectServer

        (server := SparkConnectServer("127.0.0.1")).start()
        builder = SparkSession.builder.remote(f"sc://127.0.0.1:{server.listening_address[1]}")
        return builder.config("spark.sql.session.timeZone", "UTC").getOrCreate(), server

    builder = SparkSession.builder.master("local[2]").config(map=SETTINGS)
    if system == "Spark":
        [driver] = REPOSITORY.glob(".venv/java-clients/**/postgresql-*.jar")
        builder = builder.config("spark.driver.extraClassPath", str(driver))
    return builder.getOrCreate(), None


def main() -> None:
    spark, _server = session(sys.argv[1])
    print(f"ready {spark.version}", flush=True)

    for line in sys.stdin:
        source, target = map(Path, json.loads(line))
        program = WORKLOADS[target.name].program
        assert program
        try:
            program(Run(spark, source, target, is_millrace=sys.argv[1] not in ("Spark", "Sail")))
        except Exception:
            # Sail lacks some of Spark's features.
            if sys.argv[1] != "Sail":
                raise
            traceback.print_exc()
        print("done", flush=True)
    spark.stop()


if __name__ == "__main__":
    main()
